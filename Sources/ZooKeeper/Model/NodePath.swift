#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// The absolute path of a znode, such as `/jobs/nightly`. Paths are validated when they are created.
///
/// Like the server, this type compares paths byte by byte, so two Unicode normalizations of the same name refer to
/// different znodes.
///
/// The client's methods also accept a path as a `String`. An invalid string throws `invalidPath`, so that form always
/// needs `try`.
public struct NodePath: Hashable, Sendable {
    /// The path as text, which always begins with `/`.
    public let string: String

    /// The maximum length of a path, in UTF-8 bytes.
    ///
    /// The server does not limit the length of a path, but it drops the connection when a request exceeds its packet
    /// size limit, and again on every retry of that request.
    public static let maximumLength = 4096

    /// The root path, `/`. For a client with a chroot, this refers to the chroot znode.
    public static let root = NodePath(unchecked: "/")

    /// Creates a path from `string`, which must be valid for both the server and the C client.
    ///
    /// - Throws: ``ZooKeeperError/Code/invalidPath``, with a description of the problem and its position in the string.
    public init(_ string: String) throws(ZooKeeperError) {
        if let reason = NodePath.validationError(in: string) {
            throw ZooKeeperError(.invalidPath, operation: "check path", detail: reason)
        }
        self.string = string
    }

    package init(unchecked string: String) {
        self.string = string
    }

    /// The last component of the path; empty for the root.
    public var name: Substring {
        string[string.utf8.index(string.startIndex, offsetBy: string.withBytes(Self.nameOffset))...]
    }

    /// The same as `String(name)`, without the cost of the substring.
    package var nameString: String {
        string.withBytes { String(decoding: UnsafeBufferPointer(rebasing: $0[Self.nameOffset($0)...]), as: UTF8.self) }
    }

    /// The path without its last component, or `nil` for the root.
    public var parent: NodePath? {
        guard string.utf8.count > 1 else { return nil }
        return string.withBytes { bytes in
            // Only the root keeps its slash.
            let parent = UnsafeBufferPointer(rebasing: bytes[..<max(1, Self.nameOffset(bytes) - 1)])
            return NodePath(unchecked: String(decoding: parent, as: UTF8.self))
        }
    }

    /// Returns the path of the child called `name`.
    ///
    /// - Throws: ``ZooKeeperError/Code/invalidPath`` if the name is empty, contains a slash or is otherwise not
    ///   allowed.
    public func appending(_ name: String) throws(ZooKeeperError) -> NodePath {
        guard !name.utf8.contains(UInt8(ascii: "/")) else {
            throw ZooKeeperError(
                .invalidPath, operation: "check path", path: self, detail: "a name cannot contain '/': \(name)")
        }
        return try NodePath(self == .root ? "/" + name : string + "/" + name)
    }

    /// Returns the path of the child called `name` without validating the name. The name must be a constant or come
    /// from a server.
    package func appending(unchecked name: String) -> NodePath {
        // The root path already ends with a slash.
        NodePath(unchecked: String(joining: string, string.utf8.count > 1 ? "/" : "", name))
    }

    /// Returns the offset that follows the last slash.
    package static func nameOffset(_ bytes: UnsafeBufferPointer<UInt8>) -> Int {
        guard let start = UnsafeRawPointer(bytes.baseAddress) else { return 0 }
        var offset = 0
        // This is faster than a loop from the end, because a contender's name is long. `memrchr` is not portable.
        while let slash = memchr(start + offset, Int32(UInt8(ascii: "/")), bytes.count - offset) {
            offset = UnsafeRawPointer(slash) - start + 1
        }
        return offset
    }

    public static func == (lhs: NodePath, rhs: NodePath) -> Bool { lhs.string.hasSameBytes(as: rhs.string) }

    public func hash(into hasher: inout Hasher) { string.hashBytes(into: &hasher) }
}

extension NodePath: CustomStringConvertible {
    public var description: String { string }
}
