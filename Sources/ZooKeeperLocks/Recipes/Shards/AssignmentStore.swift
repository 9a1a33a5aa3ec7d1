import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Reads and writes the znode in which the members of a ``ShardGroup`` share their ``ShardAssignment``.
struct AssignmentStore: Sendable {
    /// The assignment, and the members that existed after it was read.
    struct Snapshot: Sendable {
        var assignment: ShardAssignment
        /// `nil` if no assignment is stored.
        var stat: Stat?
        var liveNames: Set<String>
        /// One of these fires when the snapshot is out of date.
        var watches: [Watch]
    }

    static let name: String = "%assignment"

    let group: ShardGroup
    private var client: ZooKeeperClient { group.client }
    private var node: NodePath { group.path.appending(unchecked: Self.name) }

    /// - Throws: `invalidArgument` if running instances use another number of shards, or the znode has other data.
    func read() async throws(ZooKeeperError) -> Snapshot {
        var snapshot = Snapshot(assignment: ShardAssignment(count: group.count), liveNames: [], watches: [])
        var stored: ShardAssignment?
        // A missing assignment needs no watch, because every member creates it.
        if let (data, stat, watch) = try await nilIfMissing(await client.getAndWatch(node)) {
            stored = try decode(data)
            snapshot.stat = stat
            snapshot.watches.append(watch)
        }
        if let (names, watch) = try await nilIfMissing(await client.childrenAndWatch(group.members.path)) {
            snapshot.liveNames = Set(names)
            snapshot.watches.append(watch)
        }
        guard let stored, stored.hasMember(among: snapshot.liveNames) else { return snapshot }
        guard stored.count == group.count else {
            throw group.error(
                "the count is \(group.count), but the running instances use \(stored.count); to change it, first stop all "
                    + "instances, and wait for the session timeout if one was killed")
        }
        snapshot.assignment = stored
        return snapshot
    }

    /// Replaces the assignment of a snapshot, and returns `false` if another member has changed it first.
    func write(_ assignment: ShardAssignment, replacing snapshot: Snapshot) async throws(ZooKeeperError) -> Bool {
        // Encoding numbers and strings cannot fail.
        let data = [UInt8]((try? JSONEncoder().encode(assignment)) ?? Data())
        do {
            if let stat = snapshot.stat {
                try await client.direct.set(node, data: data, version: stat.version)
            } else {
                try await client.direct.create(node, data: data, acl: group.options.acl, isWithinRecipe: true)
            }
            return true
        } catch  where [.badVersion, .noNode, .nodeExists].contains(error.code) {
            return false
        }
    }

    /// Frees the shards of a member, so that each can move as soon as its own work has ended.
    func leave(_ name: String) async throws(ZooKeeperError) {
        while true {
            let snapshot = try await read()
            var assignment = snapshot.assignment
            assignment.leave(name)
            guard assignment != snapshot.assignment else { return }
            if try await write(assignment, replacing: snapshot) { return }
        }
    }

    /// Deletes the znode if none of its members is left, so that the servers can delete the group's path.
    func deleteIfUnused() async throws(ZooKeeperError) {
        let snapshot = try await read()
        guard let stat = snapshot.stat, snapshot.assignment.members.isEmpty else { return }
        try await client.direct.delete(node, version: stat.version)
    }

    private func decode(_ data: [UInt8]) throws(ZooKeeperError) -> ShardAssignment {
        if let value = try? JSONDecoder().decode(ShardAssignment.self, from: Data(data)), value.isValid { return value }
        throw group.error("\(node) contains unrecognized data and was not overwritten; delete it or use another path")
    }
}
