import ZooKeeper

/// Keeps a new znode visible on servers that replay their log incorrectly; see `Tests/Checks/SnapshotReplay`.
///
/// If a path is deleted and recreated during a snapshot, the replay empties its list of children. It then skips the
/// creation of each child that the snapshot already has, so that child is in no listing. A transaction avoids this by first
/// creating and deleting a *placeholder* with the child's name. The replayed delete removes the snapshot's copy.
///
/// The name of a contender's znode ends in its sequence number, so only a contender that can predict it is protected.
/// When these servers are gone, delete this type and ``NumberPrediction``, and treat every entry as `none`.
enum ReplayProtection: Hashable, Sendable {
    case none
    /// The znode gets the number 0, and uses up the number 1. The entry fails if the path has already had a child.
    case asFirstChild
    /// The entry succeeds in any queue, and is protected if the path's next number is one of these. Each placeholder uses
    /// up a number before that of the znode.
    case ifNextNumber(isIn: [Int32])

    var placeholderCount: Int {
        switch self {
        case .none: 0
        case .asFirstChild: 1
        case .ifNextNumber(let numbers): numbers.count
        }
    }

    /// Returns the path's next number before an entry whose znode got `number`, or `nil` unless that was predicted.
    func correctPrediction(for number: Int32) -> Int32? {
        switch self {
        case .none: nil
        case .asFirstChild: 0
        case .ifNextNumber(let numbers): numbers.first { $0 + Int32(numbers.count) == number }
        }
    }

    /// Appends the placeholders' operations, and returns the path and mode with which to create the contender's znode.
    ///
    /// A server that replays its log incorrectly can omit a new znode from all listings. A *placeholder* prevents that:
    /// it has the name that the znode is predicted to get, and the same transaction first creates and deletes it.
    ///
    /// - Parameters:
    ///   - createsPath: Whether the same transaction creates `path`.
    ///   - readsZxid: Whether to write to a placeholder, for the transaction ID in the result.
    func prepare(
        _ prefix: String, in path: NodePath, createsPath: Bool, readsZxid: Bool,
        _ operations: inout [Transaction.Operation]
    ) -> (NodePath, CreateMode) {
        if case .asFirstChild = self {
            let node = path.appending(unchecked: String(joining: prefix, "0000000000", ""))
            // If a sequential placeholder gets another number, the operations on `node` fail.
            operations.append(
                createsPath
                    ? .create(node, data: [], mode: .ephemeral, acl: .sharedOpen)
                    : .create(path.appending(unchecked: prefix), data: [], mode: .ephemeralSequential, acl: .sharedOpen)
            )
            if readsZxid { operations.append(.set(node, data: [], version: nil)) }
            operations.append(.delete(node, version: nil))
            return (node, .ephemeral)
        }
        if case .ifNextNumber(let numbers) = self {
            for (index, number) in numbers.enumerated() {
                // Each placeholder uses up one number, so the znode's own number is higher by their count.
                let digits = String(number + Int32(numbers.count))
                let zeros = String(repeating: "0", count: 10 - digits.utf8.count)
                let node = path.appending(unchecked: String(joining: prefix, zeros, digits))
                operations.append(.create(node, data: [], mode: .ephemeral, acl: .sharedOpen))
                if readsZxid, index == 0 { operations.append(.set(node, data: [], version: nil)) }
                operations.append(.delete(node, version: nil))
            }
        }
        return (path.appending(unchecked: prefix), .ephemeralSequential)
    }
}

extension ReplayProtection {
    /// Returns the operations that protect a znode with a fixed name, which the same transaction creates next.
    static func placeholder(at path: NodePath) -> [Transaction.Operation] {
        [.create(path, data: [], mode: .persistent, acl: .sharedOpen), .delete(path, version: nil)]
    }
}

extension Transaction {
    /// Adds the operations of ``ReplayProtection/placeholder(at:)``.
    mutating func addPlaceholder(at path: NodePath) {
        create(path)
        delete(path)
    }
}

extension RequestFailure {
    /// The failure of an entry that needs the `delete` permission only for its placeholder.
    static let deniedPlaceholder: RequestFailure = .init(.notAuthorized, detail: "cannot delete a placeholder")
}
