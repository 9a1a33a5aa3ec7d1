import Glibc

/// The processes that `/proc` shows, indexed by parent.
struct ProcessTree {
    /// Distinguishes a process from a later one with the same ID.
    struct Identity: Hashable {
        var pid: pid_t
        var startTime: UInt64?
    }

    struct Entry: Hashable {
        var pid: pid_t
        var name: Substring
        var parent: pid_t
        var group: pid_t
        /// Whether all threads of the process have exited, but it has not been reaped yet.
        var isZombie: Bool
        var identity: Identity
        /// A bit for each of the signals from 1 to 31 that the process ignores.
        private var ignoredSignals: UInt64

        func ignores(_ signal: Int32) -> Bool { ignoredSignals >> (signal - 1) & 1 == 1 }

        /// Parses a `/proc/<pid>/stat` line such as `12 (name) S 1 12 …`. The name may contain any character, even `)`.
        init?(stat line: String) {
            guard let open = line.firstIndex(of: "("), let end = line.lastIndex(of: ")"),
                let pid = pid_t(line[..<open].dropLast())
            else { return nil }
            // The state, the parent and the group follow the name, and the number of threads is the 18th field after
            // it. The start time is the 20th, and the ignored signals are the 31st.
            let fields = line[line.index(after: end)...].split(separator: " ", maxSplits: 31)
            guard fields.count >= 3, let parent = pid_t(fields[1]), let group = pid_t(fields[2]) else { return nil }
            self.pid = pid
            name = line[open..<end].dropFirst()
            self.parent = parent
            self.group = group
            // The state is that of the main thread, which can call `pthread_exit` and leave the others running.
            let hasMainThreadExited = fields[0] == "Z" || fields[0] == "X"
            let threadCount = fields.dropFirst(17).first.flatMap { Int($0) } ?? 1
            isZombie = hasMainThreadExited && threadCount <= 1
            identity = Identity(pid: pid, startTime: fields.dropFirst(19).first.flatMap { UInt64($0) })
            ignoredSignals = fields.dropFirst(30).first.flatMap { UInt64($0) } ?? 0
        }
    }

    private var children: [pid_t: [Entry]] = [:]

    init(_ entries: [Entry]) {
        children = Dictionary(grouping: entries, by: \.parent)
    }

    /// Whether `/proc` is mounted for this process's PID namespace. The IDs of another one refer to other processes.
    private static var isProcUsable: Bool {
        var target = [CChar](repeating: 0, count: 16)
        return readlink("/proc/self", &target, target.count - 1) > 0 && atoi(target) == getpid()
    }

    static func current() -> ProcessTree {
        guard isProcUsable, let directory = opendir("/proc") else { return ProcessTree([]) }
        defer { closedir(directory) }
        var entries: [Entry] = []
        var buffer = [UInt8](repeating: 0, count: 1024)
        while let item = readdir(directory) {
            let name = withUnsafeBytes(of: item.pointee.d_name) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            // Only the directory of a process has a name that starts with a digit.
            guard let first = name.utf8.first, (UInt8(ascii: "1")...UInt8(ascii: "9")).contains(first) else { continue }
            let file = open("/proc/\(name)/stat", O_RDONLY | O_CLOEXEC)
            // The process may have exited since it was listed.
            guard file >= 0 else { continue }
            let count = read(file, &buffer, buffer.count)
            close(file)
            if count > 0, let entry = Entry(stat: String(decoding: buffer[..<count], as: UTF8.self)) {
                entries.append(entry)
            }
        }
        return ProcessTree(entries)
    }

    /// The children of this process's main thread, which include adopted orphans and those that `hidepid` hides. This is
    /// `nil` if `/proc` is unusable, or if the kernel was built without `CONFIG_PROC_CHILDREN`.
    static var ownChildren: [pid_t]? {
        guard isProcUsable, let file = fopen("/proc/self/task/\(getpid())/children", "re") else { return nil }
        defer { fclose(file) }
        var line: UnsafeMutablePointer<CChar>? = nil
        var capacity: Int = 0
        defer { free(line) }
        guard getline(&line, &capacity, file) > 0, let line else { return [] }
        return String(cString: line).split(separator: " ").compactMap { pid_t($0) }
    }

    /// Returns all live descendants of `root`, parents first.
    ///
    /// - Parameter isOtherRoot: Selects further processes, which follow with their own descendants.
    func descendants(of root: pid_t, and isOtherRoot: (Entry) -> Bool = { _ in false }) -> [Entry] {
        var found: [Entry] = []
        // Reading `/proc` is not atomic, so a process may be listed twice. Visit each one only once.
        var seen: Set<pid_t> = [root]
        for var pending in [(children[root] ?? [])[...], children.values.joined().filter(isOtherRoot)[...]] {
            while let entry = pending.popFirst() {
                guard seen.insert(entry.pid).inserted else { continue }
                if !entry.isZombie { found.append(entry) }
                pending += children[entry.pid] ?? []
            }
        }
        return found
    }
}
