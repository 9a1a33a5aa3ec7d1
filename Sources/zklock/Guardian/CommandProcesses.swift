import Glibc

/// Finds the processes of one command, including those that are no longer descendants of the guardian.
///
/// A process that has entered another PID namespace, as with `nsenter`, is adopted there if its parent exits. Such a *stray*
/// still belongs to the command if it is in the command's process group, or if an earlier search has found it.
struct CommandProcesses {
    /// `nil` once the group has been found empty, because its ID can then be reused.
    private var group: pid_t?
    private var known: Set<ProcessTree.Identity> = []
    /// The processes that have received a request to stop. A second signal could end the cleanup that the first has started.
    private var asked: Set<ProcessTree.Identity> = []

    init(group: pid_t? = nil) { self.group = group }

    /// Returns the running processes that `/proc` shows, with the descendants first and each after its parent.
    mutating func search() -> [ProcessTree.Entry] {
        forgetEmptyGroup()
        let tree = ProcessTree.current()
        let found = tree.descendants(of: getpid()) { $0.group == group || known.contains($0.identity) }
        known = Set(found.map(\.identity))
        return found
    }

    /// Records that `signal` asks these processes to stop. A shell's background processes ignore SIGINT and SIGQUIT.
    mutating func recordRequest(by signal: Int32, to entries: [ProcessTree.Entry]) {
        asked.formUnion(entries.filter { !$0.ignores(signal) }.map(\.identity))
    }

    /// Asks each orphan to stop, once, together with its descendants in the same process group. Any other process is the
    /// concern of its parent, as it is while the command runs.
    mutating func askOrphansToStop(by signal: Int32) {
        let entries = search()
        let visible = Set(entries.map(\.pid))
        var askedGroups: [pid_t: pid_t] = [:]
        for entry in entries where !visible.contains(entry.parent) || askedGroups[entry.parent] == entry.group {
            guard asked.insert(entry.identity).inserted else { continue }
            askedGroups[entry.pid] = entry.group
            kill(entry.pid, entry.ignores(signal) ? SIGTERM : signal)
        }
        // `hidepid` hides some processes, but not that they are the guardian's children.
        for child in ProcessTree.ownChildren ?? [] where !visible.contains(child) {
            if asked.insert(.init(pid: child)).inserted { kill(child, signal) }
        }
    }

    /// Returns whether a search finds any process. This avoids reading `/proc` if there can be no stray.
    mutating func hasStrays() -> Bool {
        forgetEmptyGroup()
        let mayHaveStrays = group != nil || !known.isEmpty
        return mayHaveStrays && !search().isEmpty
    }

    mutating func forgetEmptyGroup() {
        if let group, kill(-group, 0) != 0, errno == ESRCH { self.group = nil }
    }
}
