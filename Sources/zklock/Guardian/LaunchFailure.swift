import Glibc

/// Explains why a program cannot be run and how to fix it. The `errno` alone can be misleading: an existing script
/// fails with "No such file or directory" if its interpreter is missing.
struct LaunchFailure: Hashable, Sendable {
    /// The `errno`, which determines the exit status.
    let code: Int32
    let reason: String

    private init(_ code: Int32, _ reason: String) {
        self.code = code
        self.reason = reason
    }

    /// Creates a failure whose reason is the system's message for `code`, followed by `detail`.
    private init(_ code: Int32, detail: String?) {
        self.init(code, String(cString: strerror(code)) + (detail.map { " (\($0))" } ?? ""))
    }

    /// Checks a program without starting it.
    ///
    /// - Returns: `nil` if no problem was found. The launch may still fail.
    static func find(in name: [CChar]) -> LaunchFailure? {
        if case .failure(let error) = ProgramFile.find(name) {
            return LaunchFailure(error.code, detail: detail(ofUnusable: name))
        }
        var first: LaunchFailure?
        for path in ProgramFile.candidates(for: name) where ProgramFile.error(executing: path) == nil {
            guard let fault = fault(ofScript: path) else { return nil }
            // After these errors, `execvp` continues with the next directory of PATH.
            guard fault.code == ENOENT || fault.code == EACCES else { return fault }
            first = first ?? fault
        }
        return first
    }

    /// Explains why launching a program failed with `code`.
    static func explain(_ code: Int32, of name: [CChar]) -> LaunchFailure {
        if let fault = find(in: name), fault.code == code { return fault }
        let detail: String? =
            switch code {
            case ENOENT:
                "the file exists, but the dynamic loader or interpreter that it needs does not: "
                    + "use a build for this system"
            case ENOEXEC: "it is neither a script nor a program for this machine: use a build for this system"
            case ETXTBSY: "another process has the file open for writing: try again when it has finished"
            default: nil
            }
        return LaunchFailure(code, detail: detail)
    }

    private static func detail(ofUnusable name: [CChar]) -> String? {
        if name.last(where: { $0 != 0 }) == CChar(carriageReturn) {
            return "the name ends with a carriage return: convert the calling script from CRLF to LF line endings"
        }
        for path in ProgramFile.candidates(for: name) {
            var status = stat()
            guard lstat(path, &status) == 0 else { continue }
            guard stat(path, &status) == 0 else { return "\(text(path)) is a broken symbolic link" }
            switch status.st_mode & S_IFMT {
            case S_IFDIR: return "\(text(path)) is a directory"
            case S_IFREG: return "\(text(path)) is not executable: use chmod +x, and a file system without noexec"
            default: return "\(text(path)) is not a regular file"
            }
        }
        return nil
    }

    // MARK: Scripts

    private static let carriageReturn = UInt8(ascii: "\r")
    /// Interpreters that reject an option with a trailing carriage return. Others, such as Perl, accept it.
    private static let strictInterpreters = ["sh", "ash", "bash", "dash", "ksh", "zsh", "python", "python3"]

    /// - Parameter depth: The number of scripts that led to this one. Linux allows an interpreter to be a script
    ///   itself, up to four levels deep.
    private static func fault(ofScript path: [CChar], depth: Int = 0) -> LaunchFailure? {
        let header = ProgramFile.header(of: path)
        // A script with a UTF-8 byte order mark is not rejected, since /bin/sh still runs it.
        if header.starts(with: [0xFF, 0xFE]) || header.starts(with: [0xFE, 0xFF]) {
            return LaunchFailure(
                ENOEXEC, "the script starts with a UTF-16 byte order mark: save it as UTF-8 without a BOM")
        }
        let line = header.prefix { $0 != UInt8(ascii: "\n") && $0 != 0 }
        // A line that fills the header may be truncated.
        guard line.starts(with: "#!".utf8), line.count < ProgramFile.headerLength else { return nil }
        let words = line.dropFirst(2).split { $0 == UInt8(ascii: " ") || $0 == UInt8(ascii: "\t") }
            .map { $0.map { CChar(bitPattern: $0) } + [0] }
        guard let interpreter = words.first else { return nil }
        if let code = ProgramFile.error(executing: interpreter) { return fault(code, ofInterpreter: interpreter) }

        let name = text(interpreter).split(separator: "/").last.map(String.init) ?? ""
        if strictInterpreters.contains(name), line.last == carriageReturn { return lineEndings(ENOEXEC) }
        // Skip `env` with an option or a variable assignment, because it then follows its own lookup rules.
        if name == "env", words.count == 2, !text(words[1]).hasPrefix("-"), !text(words[1]).contains("="),
            case .failure(let error) = ProgramFile.find(words[1])
        {
            return fault(error.code, ofInterpreter: words[1])
        }
        guard depth < 4, let inner = fault(ofScript: interpreter, depth: depth + 1) else { return nil }
        return LaunchFailure(inner.code, "its interpreter \(text(interpreter)) cannot be run: \(inner.reason)")
    }

    private static func fault(_ code: Int32, ofInterpreter name: [CChar]) -> LaunchFailure {
        if name.contains(CChar(carriageReturn)) { return lineEndings(code) }
        let problem =
            code == ENOENT ? "was not found: install it" : "cannot be run (\(String(cString: strerror(code)))): fix it"
        return LaunchFailure(code, "its interpreter \(text(name)) \(problem), or correct the script's #! line")
    }

    private static func lineEndings(_ code: Int32) -> LaunchFailure {
        LaunchFailure(
            code,
            "its #! line ends with a carriage return: convert the script from Windows (CRLF) to Unix (LF) line "
                + "endings, for example with dos2unix")
    }

    private static func text(_ name: [CChar]) -> String {
        String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}
