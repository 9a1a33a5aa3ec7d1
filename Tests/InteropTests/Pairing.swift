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

    /// The title shown in the README table.
    var title: String { workers.map(\.title).joined(separator: " + ") }
    var testDescription: String { title }
    /// `false` for batch claims, which do not wait in a queue.
    var hasQueue: Bool { !workers.contains { $0.recipe == .claim } }
    /// The number of workers that sometimes take a read lock.
    var readers: Int { workers.count(where: \.isShared) }
}

extension Pairing {
    private static func works(_ workers: Worker...) -> Pairing { Pairing(workers: workers, expectation: .works) }

    private static let unseenByCurator = "Curator waits only for znodes named by the same recipe"
    /// Fixed by Curator 5.9.
    static let unsafeDowngrade =
        "Curator 5.4 puts a downgraded writer at the end of the queue, behind writers that are already waiting"
    private static let unseenByKazoo = "kazoo waits only for its own znode names unless it is given extra patterns"
    private static let unreadableInGo = "go-zookeeper cannot parse this znode name and fails while such a znode exists"

    /// All pairings that are known to be compatible or incompatible.
    static let all = numbered([
        works(.lock(.curator), .curatorMutex),
        works(.lock(.goZookeeper), .curatorMutex),
        works(.lock(.curator), .goLock),
        works(.lock(.goZookeeper), .goLock),
        works(.lock(.kazoo), .kazooLock),
        works(.lock(.curator), .kazooLockWithPatterns),
        works(.lock(.goZookeeper), .kazooLockWithPatterns),
        works(.lock(.kazoo), .kazooLockWithPatterns),
        works(.lock(.curator), .lock(.goZookeeper), .lock(.kazoo)),
        works(.lock(.curator), .curatorMutex, .goLock),
        works(.lock(.curator), .lock(.kazoo), .kazooLockWithPatterns),
        works(.lock(.curator), .curatorMutex, .goLock, .kazooRenamedLock),
        works(.readWriteLock(.curator), .curatorReadWriteLock),
        works(.readWriteLock(.goZookeeper), .curatorReadWriteLock),
        works(.downgrading, .curatorReadWriteLock),
        works(.readWriteLock(.kazoo), .kazooReadWriteLock),
        works(.readWriteLock(.curator), .kazooReadWriteLockWithPatterns),
        works(.lock(.kazoo), .kazooReadWriteLock),
        works(.readWriteLock(.curator), .readWriteLock(.kazoo), .lock(.curator)),
        works(.election, .curatorSelector),
        works(.election, .lock(.curator)),
        Pairing(workers: [.lock(.kazoo), .curatorMutex], expectation: .overlaps(because: unseenByCurator)),
        Pairing(workers: [.lock(.kazoo), .goLock], expectation: .fails(because: unreadableInGo)),
        Pairing(workers: [.lock(.curator), .kazooLock], expectation: .overlaps(because: unseenByKazoo)),
        Pairing(workers: [.lock(.goZookeeper), .kazooLock], expectation: .overlaps(because: unseenByKazoo)),
        Pairing(workers: [.lock(.curator), .curatorReadWriteLock], expectation: .overlaps(because: unseenByCurator)),
        Pairing(workers: [.readWriteLock(.curator), .curatorMutex], expectation: .overlaps(because: unseenByCurator)),
        Pairing(workers: [.readWriteLock(.curator), .goLock], expectation: .fails(because: unreadableInGo)),
        Pairing(
            workers: [.readWriteLock(.kazoo), .curatorReadWriteLock], expectation: .overlaps(because: unseenByCurator)),
        Pairing(
            workers: [.curatorDowngrading, .readWriteLock(.curator)], expectation: .overlaps(because: unsafeDowngrade)),
        Pairing(
            workers: [.curatorDowngrading, .curatorReadWriteLock], expectation: .overlaps(because: unsafeDowngrade)),
        Pairing(
            workers: [.readWriteLock(.curator), .kazooReadWriteLock], expectation: .overlaps(because: unseenByKazoo)),
        Pairing(
            workers: [.readers(.kazoo), .kazooLock],
            expectation: .overlaps(because: "kazoo's `Lock` does not wait for readers; its `WriteLock` does")),
        Pairing(workers: [.election, .curatorLatch], expectation: .overlaps(because: unseenByCurator)),
        Pairing(workers: [.election, .kazooElection], expectation: .overlaps(because: unseenByKazoo)),
        Pairing(
            workers: [.zookeeperLock, .lock(.curator)],
            expectation: .overlaps(because: "its znode names have no lock marker, so they are ignored")),
        Pairing(
            workers: [.semaphore, .curatorSemaphore],
            expectation: .overlaps(because: "Curator stores and counts its leases under a different path")),
        Pairing(
            workers: [.kazooSemaphore, .semaphore],
            expectation: .fails(
                because: "kazoo's leases have no sequence number or queue position, so our semaphore rejects the path")),
    ])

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
