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
    /// The processes that ``passRequestOn(by:)`` asks next, or `nil` for all.
    private var nextToAsk: Set<ProcessTree.Identity>?

    init(group: pid_t? = nil) { self.group = group }

    /// Returns the running processes that `/proc` shows, with the descendants first and each after its parent.
    mutating func search() -> [ProcessTree.Entry] {
        forgetEmptyGroup()
        let tree = ProcessTree.current()
        let found = tree.descendants(of: getpid()) { $0.group == group || known.contains($0.identity) }
        known = Set(found.map(\.identity))
        return found
    }

    /// Records that `signal` is about to ask the processes of one group, or all of them, to stop. The request also
    /// concerns the others, but no process that a cleanup starts later.
    mutating func recordRequest(by signal: Int32, toGroup group: pid_t?) {
        let entries = search()
        // A shell's background processes ignore SIGINT and SIGQUIT.
        let recipients = entries.filter { (group == nil || $0.group == group) && !$0.ignores(signal) }
        asked.formUnion(recipients.map(\.identity))
        nextToAsk = Set(entries.map(\.identity))
    }

    /// Signals each process that has not yet been asked to stop, and its descendants, with SIGTERM if they ignore
    /// `signal`. A process that started after the request may be part of a cleanup, so it is otherwise spared until the
    /// previous call has found that it has outlived its parent.
    mutating func passRequestOn(by signal: Int32) {
        // Read these first, because an orphan that starts after the search would seem to be hidden.
        let children = ProcessTree.ownChildren ?? []
        let entries = search()
        let visible = Set(entries.map(\.pid))
        var guardedElsewhere: Set<pid_t> = []
        var askedNow: Set<pid_t> = []
        for entry in entries {
            let isDue = nextToAsk?.contains(entry.identity) != false || askedNow.contains(entry.parent)
            // A nested zklock passes the request on to its own command.
            if entry.name == Guardian.name || guardedElsewhere.contains(entry.parent) {
                guardedElsewhere.insert(entry.pid)
            } else if isDue, asked.insert(entry.identity).inserted {
                askedNow.insert(entry.pid)
                kill(entry.pid, entry.ignores(signal) ? SIGTERM : signal)
            }
        }
        nextToAsk = Set(entries.filter { !visible.contains($0.parent) }.map(\.identity))
        // `hidepid` hides some processes, but not that they are the guardian's children.
        for child in children where !visible.contains(child) {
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
