import Glibc

/// The resource usage of the current process. Intended for exit tests, which run in their own process.
enum OwnProcess {
    /// The total CPU time of all threads in this process.
    static var cpuTime: Duration {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
    }

    /// How often the threads of this process have gone to sleep.
    static var sleepCount: Int {
        var usage = rusage()
        getrusage(RUSAGE_SELF.rawValue, &usage)
        return usage.ru_nvcsw
    }

    /// The names of the threads.
    static var threads: [String] {
        entries(of: "/proc/self/task").map { firstLine(of: "/proc/self/task/\($0)/comm") ?? "" }.sorted()
    }

    /// The threads of this library and of the C client, which inherit this library's thread names. Swift's own threads
    /// are excluded because their number varies.
    static var ownThreads: [String] { threads.filter { $0.hasPrefix("zk-") } }

    /// The target of each open file descriptor. Sockets are listed without their inode number.
    static var descriptors: [String] {
        entries(of: "/proc/self/fd").compactMap { entry in
            var buffer = [CChar](repeating: 0, count: 256)
            // The descriptor that was used to list the directory is already closed.
            guard readlink("/proc/self/fd/\(entry)", &buffer, buffer.count - 1) > 0 else { return nil }
            return String(decoding: buffer.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
                .split(separator: ":").first.map(String.init)
        }.sorted()
    }

    /// The resident memory, in KiB.
    static var residentKibibytes: Int {
        // Total size and resident size, in pages.
        let pages = firstLine(of: "/proc/self/statm")?.split(separator: " ").dropFirst().first.flatMap { Int($0) }
        return (pages ?? 0) * Int(sysconf(Int32(_SC_PAGESIZE))) / 1024
    }

    private static func entries(of path: String) -> [String] {
        guard let directory = opendir(path) else { return [] }
        defer { closedir(directory) }
        var names: [String] = []
        while let entry = readdir(directory) {
            let name = withUnsafeBytes(of: entry.pointee.d_name) {
                String(decoding: $0.prefix { $0 != 0 }, as: UTF8.self)
            }
            if !name.hasPrefix(".") { names.append(name) }
        }
        return names
    }

    private static func firstLine(of path: String) -> String? {
        guard let file = fopen(path, "re") else { return nil }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 256)
        guard fgets(&line, Int32(line.count), file) != nil else { return nil }
        let bytes = line.prefix { $0 != 0 && $0 != CChar(10) }.map { UInt8(bitPattern: $0) }
        return String(decoding: bytes, as: UTF8.self)
    }
}
