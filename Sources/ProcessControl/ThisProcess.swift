internal import CProcess
import Glibc

/// Calls to the kernel about this process that Swift cannot make. In C they take a variable number of arguments, or are declared
/// under conditions that Swift's import of the C library does not meet.
package enum ThisProcess {
    /// Makes this process adopt all of its descendants that lose their parent. They do not become children of process 1, not even
    /// by `setsid` and a double fork.
    ///
    /// - Returns: whether the kernel agreed.
    package static func becomeSubreaper() -> Bool { cprocess_become_subreaper() == 0 }

    /// Makes the kernel kill this process when the thread that forked it ends.
    ///
    /// - Returns: whether the kernel agreed.
    package static func dieWithParent() -> Bool { cprocess_signal_on_parent_death(SIGKILL) == 0 }

    /// Names the calling thread. `ps` and `killall` use the name of the main thread. The kernel keeps 15 bytes.
    package static func setName(_ name: String) { cprocess_name_thread(name) }

    /// Overwrites the command line of this process that others see, in `ps` and `pkill -f`. Text that is too long for its place is
    /// cut off.
    package static func setCommandLine(_ text: String) {
        // The kernel tells where the command line is: in fields 48 and 49, counted behind the name, which may contain anything.
        guard let file = fopen("/proc/self/stat", "re") else { return }
        defer { fclose(file) }
        var line = [CChar](repeating: 0, count: 4096)
        guard fgets(&line, Int32(line.count), file) != nil else { return }
        let bytes = line.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }
        let fields = String(decoding: bytes, as: UTF8.self).split(separator: ")").last?.split(separator: " ") ?? []
        guard fields.count > 46, let start = UInt(fields[45]), let end = UInt(fields[46]), start < end,
            let place = UnsafeMutablePointer<UInt8>(bitPattern: start)
        else { return }
        let length = Int(end - start)
        place.update(repeating: 0, count: length)
        // The last byte stays zero, by which the kernel knows the end.
        for (index, byte) in text.utf8.prefix(length - 1).enumerated() { place[index] = byte }
    }

    /// Makes a copy of this process. Call this only while the process has one thread: whatever other threads are in the middle of
    /// would stay so forever in the copy.
    ///
    /// - Returns: the copy's process ID; 0 in the copy; -1 if no process is available.
    package static func fork() -> Int32 { cprocess_fork() }

    /// The environment, for a child that is started. Only this thread may change it meanwhile.
    package static var environment: UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>? { cprocess_environment() }

    /// Makes a child's group the foreground group of the terminal before the program runs, so that no read comes too early.
    ///
    /// - Parameter actions: a `posix_spawn_file_actions_t`. For Swift, this is a different type in each module that imports C.
    package static func giveTerminal(_ terminal: Int32, toChildOf actions: UnsafeMutableRawPointer) {
        posix_spawn_file_actions_addtcsetpgrp_np(
            actions.assumingMemoryBound(to: posix_spawn_file_actions_t.self), terminal)
    }

    /// The time in nanoseconds on the clock that also counts while the machine sleeps (`CLOCK_BOOTTIME`). It is the same for all
    /// processes.
    package static var bootTime: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
