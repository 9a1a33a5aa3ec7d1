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
        switch text.trimmed.lowercased() {
        case "1", "true", "yes", "on": true
        case "0", "false", "no", "off": false
        default: throw ValidationError("\(source) is neither true nor false: set it to 1 or 0")
        }
    }

    /// - Throws: `ValidationError` if the value is empty, or has PEM text or further lines, which a later message would reveal.
    func fileName() throws -> String {
        guard !bytes.isEmpty else { throw ValidationError("\(source) is empty: specify a file") }
        guard !text.containsPEMText else {
            throw ValidationError("\(source) contains PEM text: save it in a file, and specify the file's path")
        }
        if let problem = text.lineEndProblem { throw ValidationError("\(source) \(problem)") }
        return text
    }

    /// Reads the file that the value refers to.
    func fileContents() throws -> [UInt8] {
        guard let contents = SavedText.bytes(ofFile: try fileName()) else { throw unreadableFile() }
        return contents
    }

    /// Returns the error for the current `errno`.
    func unreadableFile() -> ValidationError {
        let reason = String(cString: strerror(errno))
        return ValidationError("\(source): cannot read \(text.fileNameForDisplay): \(reason)")
    }
}
