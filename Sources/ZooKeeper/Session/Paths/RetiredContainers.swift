package struct CreatedContainer: Hashable, Sendable {
    package let path: NodePath
    /// Distinguishes the container from a later znode at the same path.
    let czxid: Int64
}

/// Decides which of the containers that a session no longer uses it deletes itself. It is a pure value, with no I/O.
///
/// The servers delete only 10,000 containers a minute. A session leaves its newest ones to them, so one that uses a few
/// locks sends no request for this.
struct RetiredContainers: Sendable {
    static let retainedCount: Int = 256
    /// The fewest containers that are deleted together.
    static let batchSize: Int = 64
    static let maximumRememberedCount: Int = 16_384

    /// The oldest comes first.
    private var retained: [CreatedContainer] = []
    /// The hash values of the deleted paths. One that is created again belongs to a lock in regular use, which would
    /// otherwise be deleted after each call.
    private var deleted: Set<Int> = []

    /// Records containers, each before its parent, and returns those to delete now.
    mutating func add(_ containers: some Sequence<CreatedContainer>) -> [CreatedContainer] {
        let new = containers.filter { !deleted.contains($0.path.hashValue) }
        retained += new
        guard retained.count >= Self.retainedCount + Self.batchSize else { return [] }
        let due = Array(retained.dropLast(Self.retainedCount))
        retained.removeFirst(due.count)
        if deleted.count + due.count > Self.maximumRememberedCount { deleted.removeAll(keepingCapacity: true) }
        deleted.formUnion(due.lazy.map(\.path.hashValue))
        return due
    }

    /// Returns the requests that delete those of `containers` that still exist and are unused, children first.
    ///
    /// - Parameter results: The result of `exists` for each container.
    static func deletions(of containers: [CreatedContainer], after results: [RequestResult]) -> [Request] {
        var existing: [(path: NodePath, stat: Stat)] = []
        for case (let container, .success(.stat(let stat))) in zip(containers, results) {
            if stat.czxid == container.czxid { existing.append((container.path, stat)) }
        }
        existing.sort { $0.path.string.utf8.count > $1.path.string.utf8.count }
        var deletedChildCounts: [NodePath: Int32] = [:]
        var requests: [Request] = []
        for (path, stat) in existing where stat.numChildren == deletedChildCounts[path, default: 0] {
            deletedChildCounts[path.parent ?? .root, default: 0] += 1
            requests.append(deletion(of: path, stat))
        }
        return requests
    }

    /// Returns a transaction that deletes a container, unless it has had another child since it had this `Stat`.
    ///
    /// By then, an application may have created its own znode at the same path, whose version is also 0. Every
    /// container has had a child, so the transaction tells them apart by the number that a new sequential child gets.
    private static func deletion(of path: NodePath, _ stat: Stat) -> Request {
        // A server reports twice the number of creations, less the remaining children.
        let number = String(UInt32(bitPattern: stat.cversion &+ stat.numChildren) / 2)
        let prefix = Session.transientChildName
        let expectedName = prefix + String(repeating: "0", count: 10 - number.count) + number
        return .commit([
            .create(path.appending(unchecked: prefix), data: [], mode: .persistentSequential, acl: .sharedOpen),
            .delete(path.appending(unchecked: expectedName), version: nil),
            .delete(path, version: stat.version),
        ])
    }
}
