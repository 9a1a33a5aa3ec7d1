import Glibc

/// Finds the processes of one command, including those that are no longer descendants of the guardian.
///
/// A process that has entered another PID namespace, as with `nsenter`, is adopted there if its parent exits. Such a *stray*
/// still belongs to the command if it is in the command's process group, or if an earlier search has found it.
struct CommandProcesses {
    /// `nil` once the group has been found empty, because its ID can then be reused.
    private var group: pid_t?
    /// The result of the latest search, with each process's group.
    private var known: [ProcessTree.Identity: pid_t] = [:]
    /// The processes that existed when the group was first sent the stop signal, and whether each was in that group.
    private var hasStopSignal: [ProcessTree.Identity: Bool]?

    init(group: pid_t? = nil) { self.group = group }

    /// Returns the running processes that `/proc` shows, with the descendants first and each after its parent.
    mutating func search() -> [ProcessTree.Entry] {
        forgetEmptyGroup()
        let tree = ProcessTree.current()
        let found = tree.descendants(of: getpid()) { $0.group == group || known[$0.identity] != nil }
        known = Dictionary(found.map { ($0.identity, $0.group) }) { first, _ in first }
        return found
    }

    /// Records that the group, as the latest search found it, is sent the stop signal.
    mutating func recordSignalToGroup() {
        hasStopSignal = hasStopSignal ?? known.mapValues { $0 == group }
    }

    /// Omits the processes that have received the stop signal, and those that they have started since.
    ///
    /// - Returns: `nil` if the group has not been sent that signal.
    func unsignalled(among entries: [ProcessTree.Entry]) -> [ProcessTree.Entry]? {
        guard let hasStopSignal else { return nil }
        var stopping: Set<pid_t> = []
        for entry in entries where hasStopSignal[entry.identity] ?? stopping.contains(entry.parent) {
            stopping.insert(entry.pid)
        }
        return entries.filter { !stopping.contains($0.pid) }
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
