import ZooKeeper

/// Infers when the contender at the head of a queue acquired the lock.
///
/// ZooKeeper keeps no history. A znode's `Stat` records when it was created, but nothing records when its predecessor
/// was deleted. The time can be inferred in three cases:
///
/// - The head's creation was the last change to the list of children. No contender has left since then and none is
///   ahead of it, so it has held the lock since it was created.
/// - The head's entry began with the sequence number 0, so it was the first contender at this path. In a container that this
///   library has created, the first entry begins with 1.
/// - The parent's data records the last release, and the contender in that record has the sequence number just before
///   the head's entry. No contender was between the two, so the head has held the lock since that record was written (the
///   parent's `mtime`) or since its own creation, whichever is later.
enum HoldingSince {
    /// - Parameters:
    ///   - hasWitness: Whether the head has a ``Witness``, a second znode that uses up sequence numbers before its own.
    ///   - parent: The `Stat` of the lock's path, as of the listing.
    ///   - record: The data of the lock's path, at the same version as `parent`.
    /// - Returns: Milliseconds since 1970 according to the server's clock, or `nil` if the time cannot be inferred.
    static func grantTime(
        _ head: ContenderName, _ entry: QueueEntry, hasWitness: Bool = false, parent: Stat, record: ParentData?
    ) -> Int64? {
        // A hidden entry has no times. A multi-lock, which has `links`, is granted only once it is first in all queues.
        guard !entry.isHidden, entry.links == nil else { return nil }
        let firstNumber = head.sequence.rawValue &- (hasWitness ? Witness.precedingNumbers : 0)
        if firstNumber == 0 || parent.pzxid == entry.fencingToken.rawValue { return entry.entered }
        if firstNumber == 1, hasWitness, case .ours? = record { return entry.entered }
        guard case .ours(let lastHead?, _)? = record, entry.claim == .exclusive, lastHead.claim == .exclusive,
            lastHead.sequence.rawValue &+ 1 == firstNumber
        else { return nil }
        return parent.mzxid < entry.fencingToken.rawValue ? entry.entered : parent.mtime
    }
}

extension QueueReader {
    /// Infers when `holder` acquired the lock. Returns `nil` if that is not possible, including when
    /// the path's data is unreadable or has changed since the listing.
    func holdingSince(_ holder: QueueEntry?, among children: [String], _ parent: Stat) async -> Int64? {
        guard let holder, let name = ContenderName(String(holder.node.name)) else { return nil }
        let hasWitness = name.witness.map(children.contains) ?? false
        if let time = HoldingSince.grantTime(name, holder, hasWitness: hasWitness, parent: parent, record: nil) {
            return time
        }
        guard parent.dataLength > 0, let (data, stat) = try? await client.get(path), stat.mzxid == parent.mzxid else {
            return nil
        }
        return HoldingSince.grantTime(name, holder, hasWitness: hasWitness, parent: parent, record: ParentData(data))
    }
}
