import ZooKeeper
import ZooKeeperLocks

/// The search of `zklock doctor` for paths that are running out of sequence numbers.
enum PathAgeCheck {
    /// Searches breadth first, because the oldest paths are those of recipes, and not their many keys or results.
    static func findings(under root: NodePath, _ client: ZooKeeperClient) async -> [Finding] {
        var pending = [root][...]
        var findings = [Finding]()
        var visited = 0
        var isComplete = true
        while !pending.isEmpty, visited < DeadlockCheck.maximumZnodes {
            let paths = pending.prefix(min(32, DeadlockCheck.maximumZnodes - visited))
            pending = pending.dropFirst(paths.count)
            visited += paths.count
            for read in paths.map({ path in Task { await visit(path, client) } }) {
                let (finding, children) = await read.value
                findings += finding.map { [$0] } ?? []
                pending += children ?? []
                if children == nil { isComplete = false }
            }
        }
        guard findings.isEmpty else { return findings }
        let scope =
            isComplete && pending.isEmpty ? "" : "; some znodes were not read, so also specify your busiest paths"
        return [.ok("no path found under \(root) that is running out of sequence numbers\(scope)")]
    }

    /// Returns any warning about `path`, and the children to search, which are `nil` if unreadable or too many.
    private static func visit(_ path: NodePath, _ client: ZooKeeperClient) async -> (Finding?, [NodePath]?) {
        do throws(ZooKeeperError) {
            guard let stat = try await client.exists(path) else { return (nil, []) }
            let finding = finding(for: path, stat)
            guard stat.numChildren > 0 else { return (finding, []) }
            guard stat.numChildren <= DeadlockCheck.maximumZnodes else { return (finding, nil) }
            let names = (try? await client.children(path))?.filter { ChildName($0).mayHaveContents }
            return (finding, names?.sorted().map { path.appending(unchecked: $0) })
        } catch {
            return (nil, nil)
        }
    }

    static func finding(for path: NodePath, _ stat: Stat) -> Finding? {
        // `cversion` is twice the number of children ever created, less those that remain. It can overflow `Int32`.
        let used = Int64(UInt32(bitPattern: stat.cversion &+ stat.numChildren) / 2)
        guard used >= SequenceNumber.renewalPoint else { return nil }
        return .warning(
            "\(path) has used \(used * 100 / Int64(Int32.max))% of its sequence numbers",
            "for a lock, check its services' logs for 'cannot renew'. "
                + "For a parent of keys or claims, stop its clients, delete it with any '%acl-N' "
                + "anchors once it has no other children, and recreate a parent of keys with its ACL; at 100%, "
                + "each new child causes a digest mismatch on the servers")
    }
}
