import ArgumentParser
import Glibc
import ZooKeeper

/// The value of an option or an environment variable, together with its source for use in error messages.
struct Setting {
    /// Returns the value of an environment variable, or `nil` if it is unset or empty.
    typealias Lookup = (String) -> [UInt8]?

    /// The name of the option or variable.
    let source: String
    let bytes: [UInt8]

    /// Returns `nil` if the variable is unset or empty.
    init?(_ variable: String, in environment: Lookup) {
        guard let bytes = environment(variable) else { return nil }
        source = variable
        self.bytes = bytes
    }

    /// Uses the option's value if it has one, and the variable otherwise.
    init?(_ option: String, _ value: String?, or variable: String, in environment: Lookup) {
        self.init(value == nil ? variable : option) { name in value.map { Array($0.utf8) } ?? environment(name) }
    }

    var text: String { String(decoding: bytes, as: UTF8.self) }
    var isOption: Bool { source.hasPrefix("-") }

    /// - Throws: `ValidationError` for an unknown word, so that a typo cannot turn a protection off. The message does
    ///   not quote the word, which may be a misplaced password.
    func boolean() throws -> Bool {
        guard let value = Bool(setting: text) else {
            throw ValidationError("\(source) is neither true nor false: set it to 1 or 0")
        }
        return value
    }

    /// - Throws: `ValidationError` if the value is empty, or has PEM text or further lines, which a later message would reveal.
    func fileName() throws -> String {
        guard !text.unquoted.isEmpty else { throw ValidationError("\(source) is empty: specify a file") }
        guard !text.containsPEMText else {
            throw ValidationError("\(source) contains PEM text: save it in a file, and specify the file's path")
        }
        if let problem = text.lineEndProblem { throw ValidationError("\(source) \(problem)") }
        return text.unquoted
    }

    /// Returns the servers as a connect string.
    ///
    /// - Throws: `ValidationError` if the value is not a list of servers.
    func serverList() throws -> String {
        let servers = ServerList.connectString(from: text)
        // Other tools accept user:password@host after the scheme, so give a specific error for that form.
        guard !servers.prefix(while: { $0 != "/" }).contains("@") else {
            throw ValidationError("\(source): remove the user and password, and use ZKLOCK_AUTH or --auth-file")
        }
        do throws(ZooKeeperError) {
            try ZooKeeperClient.Configuration(servers: servers).validate()
        } catch {
            throw ValidationError("\(source): \(error.detail)")
        }
        return servers
    }

    func fileContents() throws -> [UInt8] {
        guard let contents = SavedText.bytes(ofFile: try fileName()) else { throw unreadableFile() }
        return contents
    }

    /// Returns the error for the current `errno`.
    func unreadableFile() -> ValidationError {
        let reason =
            String(cString: strerror(errno)) + (errno == EFBIG ? "; the limit is \(SavedText.maximumLength) bytes" : "")
        guard isKnownToBePath else {
            return ValidationError(
                "\(source): cannot read the file: \(reason); the value is not shown, because it may be a password or a key"
            )
        }
        return ValidationError("\(source): cannot read \(text.unquoted.fileNameForDisplay): \(reason)")
    }

    /// Whether the file or its directory exists. The root directory does not count, because a password can begin with a slash.
    private var isKnownToBePath: Bool {
        let path = text.unquoted
        let directory = String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)])
        let hasDirectory = directory.contains { $0 != "/" } && access(directory, F_OK) == 0
        return hasDirectory || access(path, F_OK) == 0
    }
}
