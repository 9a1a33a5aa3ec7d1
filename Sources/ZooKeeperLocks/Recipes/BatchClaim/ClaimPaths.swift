import ZooKeeper

/// The paths of the znodes of one item.
///
/// A claim creates three znodes in one transaction:
///
/// - The *claim* is ephemeral. While it exists, no other worker can claim the item.
/// - The *record* is persistent, so it outlives an owner that does not release the item cleanly. Its version is the
///   attempt number.
/// - The *receipt* is an ephemeral child of the record. Its name is unique to this claim, so a transaction that depends
///   on it cannot be applied twice or affect another owner.
///
/// A clean release deletes all three in one transaction. A record without a claim therefore indicates an unfinished
/// attempt.
struct ClaimPaths: Hashable, Sendable {
    var claim: NodePath
    var record: NodePath
    var receipt: NodePath

    /// Creates the paths for `item`. The name of the receipt znode must be unique to this claim.
    init(_ path: NodePath, item: ItemName, receipt: String) {
        claim = item.form.claims(path).appending(unchecked: item.node)
        record = item.record(under: path)
        self.receipt = record.appending(unchecked: receipt)
    }

    /// The maximum number of bytes that this recipe appends to its path, apart from an item's name.
    static let reservedLength = 64
}

extension ClaimPaths {
    /// The index of the operation on each znode in the ``ClaimTransaction`` of one item, and in ``nextClaim(after:_:_:)``.
    enum ClaimIndex {
        static let claim = 0
        static let record = 1
    }

    /// The index of the operation on each znode in ``release(_:cleanly:)``.
    enum ReleaseIndex {
        static let receipt = 0
        static let claim = 2
    }

    /// Returns the operations that claim an item whose previous owner did not release it cleanly.
    func nextClaim(after version: Int32, _ ownerData: [UInt8], _ acl: [ACL]) -> [Transaction.Operation] {
        [
            .create(claim, data: [], mode: .ephemeral, acl: acl),
            .set(record, data: ownerData, version: version),
            .create(receipt, data: [], mode: .ephemeral, acl: acl),
        ]
    }

    /// Returns the operations that release an item. The receipt is deleted first, so a repeated transaction fails
    /// without changing anything.
    ///
    /// - Parameter cleanly: Whether to remove the record as well.
    func release(_ version: Int32, cleanly: Bool) -> [Transaction.Operation] {
        [
            .delete(receipt, version: nil),
            cleanly ? .delete(record, version: version) : .check(record, version: version),
            .delete(claim, version: nil),
        ]
    }
}
