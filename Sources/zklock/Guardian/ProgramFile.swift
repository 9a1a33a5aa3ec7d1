import Glibc

/// Resolves a program name to a file, following the rules of `execvp`.
enum ProgramFile {
    /// Finds the executable file for `name`. Launching it may still fail; see ``LaunchFailure``.
    ///
    /// - Returns: The path, or the `errno` that a launch would fail with.
    static func find(_ name: [CChar]) -> Result<[CChar], ChildProcess.SpawnError> {
        let paths = candidates(for: name)
        var worst = ENOENT
        for path in paths {
            guard let code = error(executing: path) else { return .success(path) }
            // `execvp` keeps searching, and finally reports EACCES in preference to ENOENT. A name with a slash is the
            // only candidate, so any error of that one is reported.
            if code == EACCES || name.contains(slash) { worst = code }
        }
        return .failure(.init(code: worst))
    }

    private static let slash = CChar(UInt8(ascii: "/"))

    /// Returns the null-terminated paths that `execvp` tries for `name`, in order.
    static func candidates(for name: [CChar]) -> [[CChar]] {
        let name = Array(name.prefix { $0 != 0 })
        guard !name.isEmpty else { return [] }
        guard !name.contains(slash) else { return [name + [0]] }
        let directories = getenv("PATH").map { Array(UnsafeBufferPointer(start: $0, count: strlen($0))) }
        return (directories ?? "/bin:/usr/bin".utf8.map { CChar(bitPattern: $0) })
            .split(separator: CChar(UInt8(ascii: ":")), omittingEmptySubsequences: false)
            .map { ($0.isEmpty ? [CChar(UInt8(ascii: "."))] : Array($0)) + [slash] + name + [0] }
    }

    /// Returns the `errno` for a path that is not an executable regular file; otherwise `nil`.
    static func error(executing path: [CChar]) -> Int32? {
        var status = stat()
        guard stat(path, &status) == 0 else { return errno }
        return status.st_mode & S_IFMT == S_IFREG && faccessat(AT_FDCWD, path, X_OK, AT_EACCESS) == 0 ? nil : EACCES
    }

    /// The number of bytes that Linux reads to determine the format of a program.
    static let headerLength = 256

    /// Returns the first bytes of a file, or an empty array if it cannot be read.
    static func header(of path: [CChar]) -> [UInt8] {
        let file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK)
        guard file >= 0 else { return [] }
        defer { close(file) }
        var bytes = [UInt8](repeating: 0, count: headerLength)
        let count = read(file, &bytes, headerLength)
        return Array(bytes.prefix(max(0, count)))
    }

    /// Returns whether the file is not text. Like shells, this looks for a null byte in the first line.
    static func isBinary(_ path: [CChar]) -> Bool {
        header(of: path).prefix { $0 != UInt8(ascii: "\n") }.contains(0)
    }
}
