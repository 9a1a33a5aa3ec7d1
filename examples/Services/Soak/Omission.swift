import ArgumentParser

#if DEBUG
@testable import ZooKeeperLocks
#else
import ZooKeeperLocks
#endif

/// A rule of safety to leave out, so that one can see that the soak notices.
enum Omission: String, Codable, CaseIterable, ExpressibleByArgument {
    /// The database takes every write, whatever its token.
    case tokens
    /// Whoever sees the one ahead leave takes the lock, even if that one had only waited.
    case order
    /// Readers take the lock beside a writer.
    case writers
    /// A worker that shuts down closes its client immediately, while its holders are still working.
    case shutdown

    /// Returns settings of a lock without this rule.
    var options: DistributedLock.Options {
        var options = DistributedLock.Options()
        #if DEBUG
        options.rules.grantsOnAnyDeletion = self == .order
        options.rules.readsPastWriters = self == .writers
        #endif
        return options
    }

    /// Whether this program can leave out the rule. Those of the locks are built in, except for tests.
    var isPossible: Bool {
        #if DEBUG
        true
        #else
        self == .tokens || self == .shutdown
        #endif
    }
}
