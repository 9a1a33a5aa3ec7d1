import Glibc
import ZooKeeper
import _ZooKeeperProcessControl

/// Starts a program in a new process group. The program inherits this process's file descriptors.
///
/// This calls `posix_spawn` directly. swift-subprocess supports process groups and sessions, but is unsuitable for
/// three reasons:
///
/// - It cannot make the new group the terminal's foreground group before the program starts, so the program's first
///   read from the terminal would stop it.
/// - It does not preserve descriptors beyond the first three, which a shell may have opened for the command.
/// - It waits for the exit itself, but the guardian also has to detect suspensions.
struct ChildProcess {
    /// The program and its arguments. They are bytes because arguments need not be valid text.
    var arguments: [[CChar]]
    var mask: SignalMask
    /// The terminal on which the program becomes the foreground group, if any.
    var terminal: Int32?

    /// Starts the program.
    ///
    /// - Returns: The process ID, which is also the process group ID.
    func start() -> Result<pid_t, SpawnError> {
        let name = arguments.first ?? [0]
        switch spawn(name, arguments, search: true) {
        case .failure(let error) where error.code == ENOEXEC:
            // Follow the convention of running a script without a `#!` line through the shell.
            guard case .success(let path) = ProgramFile.find(name), !ProgramFile.isBinary(path) else {
                return .failure(error)
            }
            return spawn(
                Array("/bin/sh".utf8CString), [Array("sh".utf8CString), path] + arguments.dropFirst(), search: false)
        case let result:
            return result
        }
    }

    struct SpawnError: Error, Hashable { var code: Int32 }

    private func spawn(_ name: [CChar], _ arguments: [[CChar]], search: Bool) -> Result<pid_t, SpawnError> {
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        posix_spawnattr_setpgroup(&attributes, 0)
        _ = mask.withPointer { posix_spawnattr_setsigmask(&attributes, $0) }
        posix_spawnattr_setflags(&attributes, Int16(POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK))

        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        if let terminal { ThisProcess.giveTerminal(terminal, toChildOf: &actions) }

        let pointers = arguments.map { argument in
            argument.withUnsafeBufferPointer { $0.baseAddress.flatMap { strdup($0) } }
        }
        defer { for pointer in pointers { free(pointer) } }
        var pid: pid_t = 0
        let status = name.withUnsafeBufferPointer { name -> Int32 in
            guard let name = name.baseAddress else { return ENOENT }
            let environment = ThisProcess.environment
            return search
                ? posix_spawnp(&pid, name, &actions, &attributes, pointers + [nil], environment)
                : posix_spawn(&pid, name, &actions, &attributes, pointers + [nil], environment)
        }
        return status == 0 ? .success(pid) : .failure(SpawnError(code: status))
    }
}
