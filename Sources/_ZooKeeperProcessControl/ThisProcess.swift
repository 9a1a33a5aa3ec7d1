import Glibc
internal import _ZooKeeperCProcess

/// Process-related system calls that Swift cannot make directly, because they are variadic or are declared only under
/// feature macros that Swift's import of the C library does not define.
package enum ThisProcess {
    /// Makes all threads allocate from one arena. Otherwise each maps its own, which slows the start of a short-lived process.
    package static func shareMallocArena() { mallopt(M_ARENA_MAX, 1) }

    /// Makes this process adopt its orphaned descendants. They are not reparented to PID 1, even after `setsid` and a
    /// double fork.
    ///
    /// - Returns: Whether the call succeeded.
    package static func becomeSubreaper() -> Bool { cprocess_become_subreaper() == 0 }

    /// Makes the kernel kill this process when the thread that forked it exits.
    ///
    /// - Returns: Whether the call succeeded.
    package static func dieWithParent() -> Bool { cprocess_signal_on_parent_death(SIGKILL) == 0 }

    /// The null-terminated path of the working directory, with the symbolic links through which a shell has entered it.
    /// It is empty if the directory has been deleted.
    package static var workingDirectory: [CChar] {
        guard let path = get_current_dir_name() else { return [0] }
        defer { free(path) }
        return Array(UnsafeBufferPointer(start: path, count: strlen(path) + 1))
    }

    /// Sets the name of the calling thread, truncated to 15 bytes. `ps` and `killall` use the name of the main thread.
    package static func setName(_ name: String) { cprocess_name_thread(name) }

    /// Overwrites the command line that `ps` and `pkill -f` see for this process. The text is truncated to the length
    /// of the original command line.
    package static func setCommandLine(_ text: String) {
        // Fields 48 and 49 hold the address range of the command line. Count fields from the end of the process name,
        // which may contain any character.
        guard let file = fopen("/proc/self/stat", "re") else { return }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 4096)
        guard fgets(&line, Int32(line.count), file) != nil else { return }
        let bytes = line.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
        let fields = String(decoding: bytes, as: UTF8.self).split(separator: ")").last?.split(separator: " ") ?? []
        guard fields.count > 46, let start = UInt(fields[45]), let end = UInt(fields[46]), start < end,
            let buffer = UnsafeMutablePointer<UInt8>(bitPattern: start)
        else { return }
        let length = Int(end - start)
        buffer.update(repeating: 0, count: length)
        // Keep the last byte zero, because the kernel uses it to find the end of the command line.
        for (index, byte) in text.utf8.prefix(length - 1).enumerated() { buffer[index] = byte }
    }

    /// Forks this process. Call this only while the process is single-threaded, because any work in progress on other
    /// threads would never complete in the child.
    ///
    /// - Returns: The child's process ID in the parent, 0 in the child, or -1 if the fork fails.
    package static func fork() -> Int32 { cprocess_fork() }

    /// The environment to pass to a child process. No other thread may modify the environment while it is in use.
    package static var environment: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>? { cprocess_environment() }

    /// Makes a child's process group the terminal's foreground group before its program starts, so that it cannot read
    /// from the terminal too early.
    ///
    /// - Parameter actions: A `posix_spawn_file_actions_t`. It is passed as a raw pointer because Swift sees a
    ///   different type in each module that imports it from C.
    package static func giveTerminal(_ terminal: Int32, toChildOf actions: UnsafeMutableRawPointer) {
        posix_spawn_file_actions_addtcsetpgrp_np(
            actions.assumingMemoryBound(to: posix_spawn_file_actions_t.self), terminal)
    }

    /// The current `CLOCK_BOOTTIME` in nanoseconds. This clock keeps counting during system sleep and is the same for
    /// all processes.
    package static var bootTime: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }

    /// Returns those of the blocked signals `numbers` that have arrived, and discards them.
    package static func takePendingSignals(of numbers: Set<Int32>) -> [Int32] {
        var wanted = sigset_t()
        sigemptyset(&wanted)
        for number in numbers { sigaddset(&wanted, number) }
        var noWait = timespec()
        var taken: [Int32] = []
        while case let number = sigtimedwait(&wanted, nil, &noWait), number > 0 { taken.append(number) }
        return taken
    }
}
