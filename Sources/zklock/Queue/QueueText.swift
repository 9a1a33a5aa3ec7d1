import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// Formats queues as human-readable tables and as JSON.
enum QueueText {
    static func table(_ queue: QueueSnapshot, now: Int64) -> String {
        guard !queue.entries.isEmpty else { return "\(title(queue.path)): free".sanitized + "\n" + others(queue) }
        var rows = [["", "TOKEN", "IN QUEUE", "WHO", "NODE"]]
        let holderCount = queue.holders.count
        for (index, entry) in queue.entries.enumerated() {
            let position: String =
                if index == 0 {
                    holds(queue, now)
                } else if index < holderCount {
                    "holds"
                } else {
                    "\(index)"
                }
            rows.append([position, "\(entry.fencingToken)", age(entry, now), describe(entry), String(entry.node.name)])
        }
        guard let usage = queue.permitUsage else { return keyHeading(queue) + aligned(rows) + others(queue) }
        let counts = queue.entries.map { permits(of: $0).map(String.init) ?? "" }
        for (index, cell) in (["PERMITS"] + counts).enumerated() { rows[index].insert(cell, at: 1) }
        return keyHeading(queue) + describe(usage) + "\n" + aligned(rows) + others(queue)
    }

    private static func keyHeading(_ queue: QueueSnapshot) -> String {
        key(of: queue.path).map { "key: \($0)".sanitized + "\n" } ?? ""
    }

    static func describe(_ usage: PermitUsage) -> String { "\(usage.inUse) of \(usage.limit) permits in use" }

    private static func permits(of entry: QueueEntry) -> Int? {
        if case .permits(let count) = entry.claim { count } else { nil }
    }

    /// - Parameter holdingSince: When the holders acquired their locks, where that is known.
    static func table(
        _ locks: [LockSummary], holdingSince: [NodePath: Int64] = [:], permitUsage: [NodePath: PermitUsage] = [:],
        now: Int64
    ) -> String {
        var rows = [["LOCK", "WAITING", "TOKEN", "IN QUEUE", "HELD FOR", "HELD BY"]]
        for lock in locks {
            let heldFor = holdingSince[lock.path].map { time(since: $0, now) } ?? "unknown"
            let otherHolders = lock.holderCount > 1 ? " and \(lock.holderCount - 1) more" : ""
            let usage = permitUsage[lock.path].map { " (\(describe($0)))" } ?? ""
            rows.append([
                lock.path.string, "\(lock.waiting)", "\(lock.holder.fencingToken)", age(lock.holder, now),
                lock.holder.awaitedLock == nil ? heldFor : "not yet", describe(lock.holder) + otherHolders + usage,
            ])
        }
        let keys = locks.map { key(of: $0.path) }
        if keys.contains(where: { $0 != nil }) {
            for (index, cell) in (["KEY"] + keys).enumerated() { rows[index].insert(cell ?? "", at: 1) }
        }
        return aligned(rows)
    }

    /// Returns the path of a queue, followed by its key if that is escaped. The text may have control characters.
    static func title(_ path: NodePath) -> String {
        key(of: path).map { "\(path) (key: \($0))" } ?? path.string
    }

    /// Returns the key that the last component of `path` stands for in a keyed lock, unless the two are the same.
    private static func key(of path: NodePath) -> String? {
        KeyedLock.key(of: path).flatMap { $0 == String(path.name) ? nil : $0 }
    }

    static func lines(_ queue: QueueSnapshot) -> [JSONLine] {
        let holderCount = queue.holders.count
        let usage = queue.permitUsage
        return queue.entries.enumerated().map { index, entry in
            var line = JSONLine()
            add(queue.path, to: &line)
            add(entry, ahead: index, holds: index < holderCount, to: &line)
            if index == 0, let since = queue.holdingSince { line.add("holdingSinceMs", since) }
            add(usage, to: &line)
            return line
        }
    }

    static func line(_ lock: LockSummary, holdingSince: Int64? = nil, permitUsage: PermitUsage? = nil) -> JSONLine {
        var line = JSONLine()
        add(lock.path, to: &line)
        line.add("waiting", lock.waiting)
        add(lock.holder, ahead: 0, holds: true, to: &line)
        if let holdingSince { line.add("holdingSinceMs", holdingSince) }
        line.add("holderCount", lock.holderCount)
        add(permitUsage, to: &line)
        return line
    }

    /// Returns the whole queue as one object.
    static func line(watching queue: QueueSnapshot) -> JSONLine {
        let holderCount = queue.holders.count
        var line = JSONLine(event: "queue")
        add(queue.path, to: &line)
        line.add(
            "contenders",
            queue.entries.enumerated().map { index, entry in
                var line = JSONLine()
                add(entry, ahead: index, holds: index < holderCount, to: &line)
                return line
            })
        line.add("others", queue.others)
        add(queue.permitUsage, to: &line)
        return line
    }

    private static func add(_ usage: PermitUsage?, to line: inout JSONLine) {
        guard let usage else { return }
        line.add("permitsInUse", usage.inUse)
        line.add("permitLimit", usage.limit)
    }

    static func add(_ owner: Owner, to line: inout JSONLine) {
        line.add("host", owner.host)
        line.add("pid", Int(owner.pid))
        if let label = owner.label { line.add("label", label) }
    }

    static func add(_ path: NodePath, to line: inout JSONLine) {
        line.add("path", path.string)
        if let key = key(of: path) { line.add("key", key) }
    }

    private static func add(_ entry: QueueEntry, ahead: Int, holds: Bool, to line: inout JSONLine) {
        line.add("node", entry.node.string)
        line.add("token", entry.fencingToken.rawValue)
        line.add("ahead", ahead)
        line.add("holds", holds && entry.awaitedLock == nil)
        if let path = entry.awaitedLock { line.add("waitsFor", path.string) }
        if let count = permits(of: entry) { line.add("permits", count) }
        line.add("enteredMs", entry.entered)
        line.add("session", "0x" + String(UInt64(bitPattern: entry.session), radix: 16))
        line.add("naming", "\(entry.naming)")
        if let owner = entry.owner {
            add(owner, to: &line)
        } else if let identifier = entry.identifier {
            line.add("identifier", identifier)
        }
        if let request = entry.revocation {
            line.add("revocationRequested", true)
            if let reason = request.reason { line.add("revocationReason", reason) }
        }
    }

    /// Returns the holder's state cell, including how long it has held the lock if that is known.
    private static func holds(_ queue: QueueSnapshot, _ now: Int64) -> String {
        guard queue.holder?.awaitedLock == nil else { return "waits" }
        return queue.holdingSince.map { "holds for \(time(since: $0, now))" } ?? "holds"
    }

    /// Returns how long ago a contender joined the queue. For a holder, that includes its wait.
    private static func age(_ entry: QueueEntry, _ now: Int64) -> String {
        entry.isHidden ? "?" : time(since: entry.entered, now)
    }

    /// The result is clamped to zero, because the server's clock and the local clock may differ slightly.
    private static func time(since start: Int64, _ now: Int64) -> String {
        Duration.seconds(max(0, (now - start) / 1000)).brief
    }

    /// Describes the holder of a lock, for a message.
    static func held(by entry: QueueEntry) -> String {
        "\(entry.awaitedLock == nil ? "held" : "blocked") by \(describe(entry)), token \(entry.fencingToken)"
    }

    /// Describes a contender. The text may have control characters, which are replaced when it is printed.
    static func describe(_ entry: QueueEntry) -> String {
        if entry.isHidden { return "\(entry) (\(entry.hasLeft ? "has left since" : "no read permission"))" }
        // The label of reserved permits says how to remove them.
        let hasPermits = if case .permits = entry.claim { true } else { false }
        return entry.description + (entry.session == 0 && !hasPermits ? " (persistent until deleted manually)" : "")
            + (entry.awaitedLock.map { " (waiting for \($0))" } ?? "")
            + (entry.revocation == nil ? "" : " (revocation requested)")
    }

    /// Explains why a lock is blocked although its queue shows no holder, or the wrong one.
    static func describe(unmatchedWitness witness: NodePath) -> String {
        "\(title(witness.parent ?? .root)) is blocked by a witness whose contender is not listed: if that contender was "
            + "deleted by hand, delete \(witness) too; otherwise wait, because it may hold the lock"
    }

    private static func others(_ queue: QueueSnapshot) -> String {
        queue.others.isEmpty ? "" : "other child znodes: \(queue.others.joined(separator: ", "))".sanitized + "\n"
    }

    /// Returns the rows with aligned columns. Control characters are replaced, so that they cannot affect the terminal.
    static func aligned(_ rows: [[String]]) -> String {
        let rows = rows.map { $0.map(\.sanitized) }
        let columns = rows.map(\.count).max() ?? 0
        let widths = (0..<columns).map { column in
            rows.map { $0.indices.contains(column) ? $0[column].columns : 0 }.max() ?? 0
        }
        return rows.map { row in
            let cells = row.enumerated().map { index, cell in
                index == row.count - 1 ? cell : cell.padded(columns: widths[index])
            }
            return cells.joined(separator: "  ") + "\n"
        }.joined()
    }
}
