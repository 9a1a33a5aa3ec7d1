import Foundation

/// The configuration of a child process in a ``ProcessPool``. It is passed as one command-line argument.
public protocol Assignment: Codable, Sendable {}

extension Assignment {
    /// Decodes an assignment from the argument that ``ProcessPool`` passed to the process.
    public init(argument: String) throws { self = try JSONDecoder().decode(Self.self, from: Data(argument.utf8)) }

    var argument: String { get throws { String(decoding: try JSONEncoder().encode(self), as: UTF8.self) } }
}

/// Sends a message to the parent process, which receives it through its ``ProcessPool``.
public func sendToParent(_ message: some Encodable) throws {
    try FileHandle.standardOutput.write(contentsOf: try JSONEncoder().encode(message) + Data("\n".utf8))
}
