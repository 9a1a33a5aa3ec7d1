import ZooKeeper

/// The paths of the znodes of one item.
///
/// A claim creates three znodes in one transaction:
///
/// - The *claim* is ephemeral. While it exists, nobody else can claim the item.
/// - The *record* is persistent, so it outlives an owner that does not release the item cleanly. Its version is the
///   number of the attempt.
/// - The *mark* is ephemeral and lies beneath the record. Its unique name tells this claim from every other one, so an
///   operation that depends on it can neither happen twice nor affect another owner.
///
/// A clean release removes all three in one transaction. A record without a claim shows that its owner did not get that
/// far.
struct ClaimPaths: Hashable, Sendable {
    var claim: NodePath
    var record: NodePath
    var mark: NodePath

    /// - Parameter mark: A unique name.
    init(_ path: NodePath, item: String, mark: String) {
        claim = Self.claims(path).appending(unchecked: item)
        record = Self.records(path).appending(unchecked: item)
        self.mark = record.appending(unchecked: mark)
    }

    static func claims(_ path: NodePath) -> NodePath { path.appending(unchecked: "claims") }
    static func records(_ path: NodePath) -> NodePath { path.appending(unchecked: "attempts") }

    /// The number of bytes that the names beneath a path may take.
    static let roomForNames = BatchClaim.maximumItemLength + 64
}

extension ClaimPaths {
    /// Claims an item that has no record.
    func first(_ record: [UInt8], _ acl: [ACL]) -> [Transaction.Operation] {
        [
            .create(claim, data: [], mode: .ephemeral, acl: acl),
            .create(self.record, data: [], mode: .persistent, acl: acl),
            .create(mark, data: [], mode: .ephemeral, acl: acl),
            // Of all results, only that of this operation tells the number of the transaction.
            .set(self.record, data: record, version: nil),
        ]
    }

    /// Claims an item whose last owner did not release it cleanly.
    func next(after version: Int32, _ record: [UInt8], _ acl: [ACL]) -> [Transaction.Operation] {
        [
            .create(claim, data: [], mode: .ephemeral, acl: acl),
            .set(self.record, data: record, version: version),
            .create(mark, data: [], mode: .ephemeral, acl: acl),
        ]
    }

    /// Gives an item back. The mark comes first: once it is gone, repeating the transaction changes nothing.
    ///
    /// - Parameter cleanly: Whether to remove the record as well.
    func end(_ version: Int32, cleanly: Bool) -> [Transaction.Operation] {
        [
            .delete(mark, version: nil),
            cleanly ? .delete(record, version: version) : .check(record, version: version),
            .delete(claim, version: nil),
        ]
    }
}
