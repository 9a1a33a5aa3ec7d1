import ZooKeeper

/// The transaction that claims items which have no record. It performs no I/O.
///
/// It creates all claims first, so that a conflict ends the server's work early. The items share its zxid as their token.
struct ClaimTransaction: Sendable {
    enum Outcome: Sendable {
        /// Each item continues by itself with this response, as if it had been requested alone.
        case response(ItemClaim.Response)
        /// Nothing was executed because of the item at this position. The failure is that of its own transaction.
        case rejected(position: Int, RequestFailure)
        case lacksRoom
    }

    /// An upper bound for the operations of an item, and for what each adds to its path and ACL.
    private static let operationsPerItem: Int = 8
    private static let bytesPerOperation: Int = 24
    /// The claim, the record, the receipt and the placeholders of the last two.
    private static let createsPerItem: Int = 5

    let operations: [Transaction.Operation]
    private let itemCount: Int

    /// Returns how many items fit into the size limit of a shared transaction.
    ///
    /// - Parameter pathLength: The length of the longest path, including the chroot.
    static func capacity(pathLength: Int, ownerData: [UInt8], acl: [ACL]) -> Int {
        let itemSize =
            operationsPerItem * (pathLength + bytesPerOperation) + createsPerItem * acl.encodedSize + ownerData.count
        return max(1, QueueWrite.maximumTransactionSize / itemSize)
    }

    init(_ items: [ClaimPaths], ownerData: [UInt8], acl: [ACL]) {
        // A placeholder creates and deletes a znode before its real creation, so that a faulty log replay cannot hide
        // it. Protecting the record and the receipt is enough to exclude other workers. Because of that delete,
        // placeholders are used only if every client that may create a child may also delete it.
        let mayDelete = acl.allSatisfy { !$0.permissions.contains(.create) || $0.permissions.contains(.delete) }
        var operations: [Transaction.Operation] = []
        operations.reserveCapacity(items.count * Self.operationsPerItem)
        func create(_ node: NodePath, _ mode: CreateMode) {
            if mayDelete { operations += Placeholder.operations(at: node) }
            operations.append(.create(node, data: [], mode: mode, acl: acl))
        }
        for item in items { operations.append(.create(item.claim, data: [], mode: .ephemeral, acl: acl)) }
        for item in items {
            create(item.record, .persistent)
            create(item.receipt, .ephemeral)
            // Only the response to a `set` includes the transaction's zxid.
            operations.append(.set(item.record, data: ownerData, version: nil))
        }
        self.operations = operations
        itemCount = items.count
    }

    func outcome(of result: RequestResult) -> Outcome {
        if case .failure(var failure) = result {
            if failure.code == .tooManyEphemeralNodes { return .lacksRoom }
            if let index = failure.failedOperation, operations.indices.contains(index) {
                let (position, operation) = origin(ofOperation: index)
                failure.failedOperation = operation
                return .rejected(position: position, failure)
            }
        }
        // Every record has the same zxid and version.
        return .response(ItemClaim.Response(result))
    }

    /// Returns the item of an operation, and the index that the operation would have in that item's own transaction.
    private func origin(ofOperation index: Int) -> (position: Int, operation: Int) {
        guard index >= itemCount else { return (index, ClaimPaths.ClaimIndex.claim) }
        let laterOperationsPerItem = operations.count / itemCount - 1
        let offset = index - itemCount
        return (offset / laterOperationsPerItem, ClaimPaths.ClaimIndex.record + offset % laterOperationsPerItem)
    }
}
