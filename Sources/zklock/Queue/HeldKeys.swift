import ZooKeeper
import ZooKeeperLocks

/// Reports the held keys under a path that has no contenders of its own, and would otherwise just appear to be free.
enum HeldKeys {
    static let advice = "select one with --key, or list them with zklock ls"

    /// Keeps this check cheap for a parent with very many keys.
    private static let maximumChecks = 256

    /// Returns the names of the children that could be keys, omitting the library's own znodes; see `ChildName`.
    static func candidates(in queue: QueueSnapshot) -> [String] {
        guard queue.entries.isEmpty else { return [] }
        // A key can have the name of a job's record, but every job also has a control znode.
        let isJob = queue.others.contains(ChildName.jobControl)
        return queue.others.filter { name in
            switch ChildName(name) {
            case .witness, .anchor, .keeper, .permitChanges, .pin: false
            case .jobNode: !isJob
            case .doctorLock, .other: true
            }
        }
    }

    /// Prints a message to standard error if keys or items are held, or may be.
    ///
    /// - Returns: Whether it printed a message.
    @discardableResult static func report(under queue: QueueSnapshot, _ client: ZooKeeperClient) async -> Bool {
        if let item = await HeldItem.description(at: queue, client) {
            Zklock.printMessage("\(item): check it with zklock ls --claims")
            return true
        }
        let names = candidates(in: queue)
        guard !names.isEmpty else { return false }
        let paths = names.prefix(maximumChecks).compactMap { try? queue.path.appending($0) }
        for path in paths where StoredClaims.isParentOfClaims(path) {
            guard let count = try? await client.exists(path)?.numChildren, count > 0,
                let claims = try? await StoredClaims(at: [queue.path], client: client), claims.count > 0
            else { continue }
            Zklock.printMessage(
                "\(queue.path) itself has no holder, but workers hold its items: list them with zklock ls --claims")
            return true
        }
        let checked = await client.occupancy(of: paths)
        let held = checked.filter(\.value).keys.sorted { $0.string < $1.string }
        var parts = held.prefix(5).map { "'\(KeyedLock.key(of: $0) ?? String($0.name))'" }
        if held.count > parts.count { parts.append("\(held.count - parts.count) more") }
        if names.count > checked.count { parts.append("\(names.count - checked.count) not checked") }
        guard !parts.isEmpty else { return false }
        Zklock.printMessage(
            "\(queue.path) itself has no holder, but keys or locks under it \(held.isEmpty ? "may be" : "are") held "
                + "(\(parts.joined(separator: ", "))): \(advice)")
        return true
    }
}
