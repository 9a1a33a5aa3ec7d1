import Locking
import ZooKeeper

/// Sharing a contender among all locks of one client that have the same path, and that would create the same znode and
/// keep it in the same way.
extension ProcessTurns {
    fileprivate struct Key: Hashable, Sendable {
        var client: ObjectIdentifier
        var path: NodePath
        var turns: QueueConfiguration.TurnLimits?
        var label: String?
        var payload: [UInt8]?
        var acl: [ACL]
        var waitsForConfirmedLease: Bool
        var naming: ContenderNaming
        var awaitsRelease: Bool

        init(_ entrance: QueueEntrance) {
            let configuration = entrance.configuration
            client = ObjectIdentifier(entrance.client)
            path = entrance.path
            turns = configuration.turns
            label = configuration.label
            payload = configuration.payload
            acl = configuration.acl
            waitsForConfirmedLease = configuration.waitsForConfirmedLease
            naming = configuration.naming
            awaitsRelease = configuration.awaitsRelease
        }
    }

    private struct Reference: Sendable {
        weak var share: Share?
        /// The address of the share, as a number. With an `ObjectIdentifier` beside the weak reference, code that Swift
        /// 6.3.1 has compiled crashes when it looks up an entry.
        var address: UInt

        init(_ share: Share) {
            self.share = share
            address = share.address
        }
    }

    /// A reference that keeps the turns alive. Each lock that takes part has it, and so do the turns themselves while
    /// there is a znode. So a lock that is created for each use finds the same turns again, and nothing is left of them
    /// when they are no longer needed.
    ///
    /// This is a separate object because counting references is slower for an object that has weak references.
    final class Share: Sendable {
        let turns: ProcessTurns
        private let key: Key

        fileprivate init(_ turns: ProcessTurns, _ key: Key) {
            self.turns = turns
            self.key = key
        }

        deinit {
            let (key, address) = (key, address)
            // Another share may have taken its place by now.
            ProcessTurns.all.withLock { if $0[key]?.address == address { $0[key] = nil } }
        }

        fileprivate var address: UInt { UInt(bitPattern: ObjectIdentifier(self)) }
    }

    /// The shares that exist. Each of them keeps its client alive, so no other client can have the same identifier.
    private static let all = Locked<[Key: Reference]>([:])

    /// Returns the share of the turns that a lock with this entrance takes part in; `nil` if the lock is strictly fair.
    static func shared(_ entrance: QueueEntrance) -> Share? {
        guard let limits = entrance.configuration.turns else { return nil }
        let key = Key(entrance)
        return all.withLock { all in
            if let share = all[key]?.share { return share }
            let share = Share(ProcessTurns(entrance, maxConsecutive: limits.maxConsecutive, linger: limits.linger), key)
            all[key] = Reference(share)
            return share
        }
    }

    /// Returns how many shares a client has.
    static func count(of client: ZooKeeperClient) -> Int {
        all.withLock { all in all.keys.count { $0.client == ObjectIdentifier(client) } }
    }
}
