import Testing

/// A set of programs that use one lock path concurrently, together with the expected outcome.
struct Pairing: Sendable, CustomTestStringConvertible {
    enum Expectation: Sendable, Equatable {
        /// The programs exclude each other and acquire the lock in queue order.
        case works
        /// The second is granted the lock while the first one holds it.
        case overlaps(because: String)
        /// The second fails with an error because of the first one's znode.
        case fails(because: String)
    }

    var workers: [Worker]
    var expectation: Expectation
    /// The pairing's index in the list, which also determines its root path on the server.
    var number = 0
    /// The text in the manual's `Interoperability.md` that gives this pairing's verdict, without backticks.
    var passage: String?

    /// The title shown in the table of results.
    var title: String { workers.map(\.title).joined(separator: " + ") }
    var testDescription: String { title }
    /// `false` for batch claims, which do not wait in a queue.
    var hasQueue: Bool { !workers.contains { $0.recipe == .claim } }
    /// The number of workers that sometimes take a read lock.
    var readers: Int { workers.count(where: \.isShared) }
}

extension Pairing {
    private static func works(_ workers: Worker...) -> Pairing { Pairing(workers: workers, expectation: .works) }

    private static func overlaps(_ first: Worker, _ second: Worker, because reason: String) -> Pairing {
        Pairing(workers: [first, second], expectation: .overlaps(because: reason))
    }

    private static func fails(_ first: Worker, _ second: Worker, because reason: String) -> Pairing {
        Pairing(workers: [first, second], expectation: .fails(because: reason))
    }

    private static func documented(_ passage: String, _ pairings: Pairing...) -> [Pairing] {
        pairings.map { Pairing(workers: $0.workers, expectation: $0.expectation, passage: passage) }
    }

    private static let unseenByCurator = "Curator waits only for znodes named by the same recipe"
    /// Fixed by Curator 5.9.
    static let unsafeDowngrade =
        "Curator 5.4 puts a downgraded writer at the end of the queue, behind writers that are already waiting"
    private static let unseenByKazoo = "kazoo waits only for its own znode names unless it is given extra patterns"
    private static let unreadableInGo = "go-zookeeper cannot parse this znode name and fails while such a znode exists"
    private static let unqueuedLeases =
        "kazoo's leases have no sequence number or queue position, so our semaphore rejects the path"

    /// All pairings that are known to be compatible or incompatible.
    static let all: [Pairing] = numbered(Array((compatible + incompatible).joined()))

    private static let compatible: [[Pairing]] = [
        documented(
            "| DistributedLock | .curator, .goZookeeper | InterProcessMutex | Lock | Lock, with extra patterns |",
            works(.lock(.curator), .curatorMutex),
            works(.lock(.goZookeeper), .curatorMutex),
            works(.lock(.curator), .goLock),
            works(.lock(.goZookeeper), .goLock),
            works(.lock(.curator), .kazooLockWithPatterns),
            works(.lock(.goZookeeper), .kazooLockWithPatterns)),
        documented(
            "| DistributedLock | .kazoo | None | None | Lock, ReadLock, WriteLock |",
            works(.lock(.kazoo), .kazooLock),
            works(.lock(.kazoo), .kazooReadWriteLock)),
        documented(
            "| DistributedReadWriteLock | .curator | InterProcessReadWriteLock | None | "
                + "ReadLock and WriteLock, with extra patterns |",
            works(.readWriteLock(.curator), .curatorReadWriteLock),
            works(.downgrading, .curatorReadWriteLock),
            works(.readWriteLock(.curator), .kazooReadWriteLockWithPatterns)),
        documented(
            "| DistributedReadWriteLock | .goZookeeper | InterProcessReadWriteLock | None | Not tested |",
            works(.readWriteLock(.goZookeeper), .curatorReadWriteLock)),
        documented(
            "| DistributedReadWriteLock | .kazoo | None | None | ReadLock, WriteLock |",
            works(.readWriteLock(.kazoo), .kazooReadWriteLock)),
        documented("| LeaderElection | Default | LeaderSelector | None | None |", works(.election, .curatorSelector)),
        documented("Curator and go-zookeeper can share a mutex", works(.lock(.curator), .curatorMutex, .goLock)),
        documented(
            "locks, read-write locks and elections can share it, even with different naming values",
            works(.lock(.curator), .lock(.goZookeeper), .lock(.kazoo)),
            works(.readWriteLock(.curator), .readWriteLock(.kazoo), .lock(.curator)),
            works(.election, .lock(.curator))),
        documented(
            "A mutex can combine both approaches",
            works(.lock(.kazoo), .kazooLockWithPatterns),
            works(.lock(.curator), .lock(.kazoo), .kazooLockWithPatterns)),
        documented(
            "To share one mutex among all four libraries, subclass kazoo's Lock",
            works(.lock(.curator), .curatorMutex, .goLock, .kazooRenamedLock)),
    ]

    private static let incompatible: [[Pairing]] = [
        documented(
            "| Any lock with .kazoo naming | Curator |",
            overlaps(.lock(.kazoo), .curatorMutex, because: unseenByCurator),
            overlaps(.readWriteLock(.kazoo), .curatorReadWriteLock, because: unseenByCurator)),
        documented(
            "| DistributedLock with .kazoo naming, or DistributedReadWriteLock | go-zookeeper Lock |",
            fails(.lock(.kazoo), .goLock, because: unreadableInGo),
            fails(.readWriteLock(.curator), .goLock, because: unreadableInGo)),
        documented(
            "| Any lock without .kazoo naming | kazoo without extra_lock_patterns |",
            overlaps(.lock(.curator), .kazooLock, because: unseenByKazoo),
            overlaps(.lock(.goZookeeper), .kazooLock, because: unseenByKazoo),
            overlaps(.readWriteLock(.curator), .kazooReadWriteLock, because: unseenByKazoo)),
        documented(
            "| A reader with .kazoo naming | kazoo Lock |",
            overlaps(
                .readers(.kazoo), .kazooLock, because: "kazoo's `Lock` does not wait for readers; its `WriteLock` does")
        ),
        documented(
            "| DistributedLock | Curator InterProcessReadWriteLock |",
            overlaps(.lock(.curator), .curatorReadWriteLock, because: unseenByCurator)),
        documented(
            "| DistributedReadWriteLock | Curator InterProcessMutex |",
            overlaps(.readWriteLock(.curator), .curatorMutex, because: unseenByCurator)),
        documented(
            "| LeaderElection | Curator LeaderLatch, kazoo Election |",
            overlaps(.election, .curatorLatch, because: unseenByCurator),
            overlaps(.election, .kazooElection, because: unseenByKazoo)),
        documented(
            "| DistributedLock | WriteLock from ZooKeeper's own Java recipes |",
            overlaps(
                .zookeeperLock, .lock(.curator), because: "its znode names have no lock marker, so they are ignored")),
        documented(
            "| DistributedSemaphore | Curator InterProcessSemaphoreV2 |",
            overlaps(
                .semaphore, .curatorSemaphore, because: "Curator stores and counts its leases under a different path")),
        documented(
            "| DistributedSemaphore | kazoo Semaphore |",
            fails(.kazooSemaphore, .semaphore, because: unqueuedLeases)),
        documented(
            "a waiting writer of any library can acquire the lock while that thread is still reading",
            overlaps(.curatorDowngrading, .readWriteLock(.curator), because: unsafeDowngrade),
            overlaps(.curatorDowngrading, .curatorReadWriteLock, because: unsafeDowngrade)),
    ]

    /// A single program with a root path that no other pairing uses.
    static func alone(_ worker: Worker, number: Int) -> Pairing {
        Pairing(workers: [worker], expectation: .works, number: all.count + 1 + number)
    }

    /// Two workers that take no lock.
    static let unlocked = Pairing(workers: [.unlocked, .unlocked], expectation: .works, number: all.count)

    private static func numbered(_ pairings: [Pairing]) -> [Pairing] {
        pairings.enumerated().map { number, pairing in
            var pairing = pairing
            pairing.number = number
            return pairing
        }
    }
}
