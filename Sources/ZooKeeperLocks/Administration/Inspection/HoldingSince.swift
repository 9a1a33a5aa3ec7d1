import ZooKeeper

/// Determines since when the contender at the head of a queue holds, as far as an observer can know.
///
/// The servers keep no history: the `Stat` of a znode tells when it was created, and nothing tells when another one was
/// deleted. The moment is known in three cases:
///
/// - The creation of the head was the last change of the list of children. So nobody has left since the head came, and
///   nobody is ahead of it: it has held from the beginning.
/// - The head's number is 0: it was the first contender ever at this path.
/// - The record of the last release, in the parent's data, names the contender with the number before the head's, so
///   nobody was ever between the two. The head has held since that record was written, which the parent's `Stat` tells,
///   or since its own creation if that was later.
enum HoldingSince {
    /// - Parameters:
    ///   - parent: The `Stat` of the lock's path, as of the listing.
    ///   - record: The data of the path, in the same version.
    /// - Returns: Milliseconds since 1970, by the servers' clock; `nil` if the moment cannot be known.
    static func moment(_ head: ContenderName, _ entry: QueueEntry, parent: Stat, record: ParentData?) -> Int64? {
        guard !entry.isHidden else { return nil }
        if head.sequence.rawValue == 0 || parent.pzxid == entry.fencingToken.rawValue { return entry.entered }
        guard case .ours(let lastHead?, _)? = record, entry.claim == .exclusive, lastHead.claim == .exclusive,
            lastHead.sequence.rawValue &+ 1 == head.sequence.rawValue
        else { return nil }
        return parent.mzxid < entry.fencingToken.rawValue ? entry.entered : parent.mtime
    }
}

extension QueueReader {
    /// Determines since when the holder in `snapshot` holds; `nil` if that cannot be known, or the data of the path may
    /// not be read or has changed since the listing.
    func holdingSince(_ snapshot: QueueSnapshot, _ parent: Stat) async -> Int64? {
        guard let holder = snapshot.holder, let name = ContenderName(String(holder.node.name)) else { return nil }
        if let moment = HoldingSince.moment(name, holder, parent: parent, record: nil) { return moment }
        guard parent.dataLength > 0, let (data, stat) = try? await client.get(path), stat.mzxid == parent.mzxid else {
            return nil
        }
        return HoldingSince.moment(name, holder, parent: parent, record: ParentData(data))
    }
}
