extension NodePath {
    /// Returns the reason why `string` is not a valid path, or `nil` if it is one.
    ///
    /// This applies the rules of the server's `PathUtils.validatePath` and two additional safeguards: the reserved
    /// `/zookeeper` tree is rejected, apart from anchors, and the length is limited. NUL characters must also be
    /// rejected here, because the C client silently truncates a string at the first one.
    static func validationError(in string: String) -> String? {
        guard !string.isEmpty else { return "the path is empty" }
        guard string.utf8.first == UInt8(ascii: "/") else { return "a path must begin with '/': '\(string.printable)'" }
        guard string.utf8.count <= maximumLength else {
            return "the path is \(string.utf8.count) bytes, which exceeds the limit of \(maximumLength) bytes"
        }
        if let reason = invalidCharacterDescription(in: string) { return reason }
        if string == "/" { return nil }

        var offset = 1
        for component in string.utf8.dropFirst().split(separator: UInt8(ascii: "/"), omittingEmptySubsequences: false) {
            defer { offset += component.count + 1 }
            if component.isEmpty {
                return offset > string.utf8.count - 1
                    ? "a path must not end with '/': '\(string)'"
                    : "empty component at byte \(offset) of '\(string)'"
            }
            if component.elementsEqual(".".utf8) || component.elementsEqual("..".utf8) {
                return "relative component at byte \(offset) of '\(string)'"
            }
        }
        // Compares bytes, since Swift would merge a slash and a combining character after it into one `Character`.
        if string.utf8.elementsEqual("/zookeeper".utf8) || string.utf8.starts(with: "/zookeeper/".utf8) {
            if isAnchor(string) { return nil }
            return "'/zookeeper' is reserved for the server: '\(string)'"
        }
        return nil
    }

    /// The name prefix of an *anchor*, a znode that keeps an ACL in use. A number follows. No key has such a name.
    package static let anchorPrefix: String = "%acl-"

    /// Returns whether the path is that of an anchor which the client creates in `/zookeeper`.
    private static func isAnchor(_ string: String) -> Bool {
        let prefix = "/zookeeper/\(anchorPrefix)".utf8
        return string.utf8.starts(with: prefix) && UInt(string.dropFirst(prefix.count)) != nil
    }

    /// Describes the first character that ZooKeeper does not allow in a path, or returns `nil` if there is none.
    static func invalidCharacterDescription(in string: String) -> String? {
        var offset = 0
        for scalar in string.unicodeScalars {
            defer { offset += UTF8.width(scalar) }
            let value = scalar.value
            let isForbidden =
                value <= 0x1F || (0x7F...0x9F).contains(value) || (0xE000...0xF8FF).contains(value)
                || (0xFFF0...0xFFFF).contains(value)
            guard isForbidden || value > 0xFFFF else { continue }
            let name = "U+" + String(value, radix: 16, uppercase: true)
            return value > 0xFFFF
                ? "\(name) at byte \(offset): ZooKeeper allows no characters outside the Basic Multilingual Plane"
                : "\(name) at byte \(offset): ZooKeeper does not allow this character"
        }
        return nil
    }
}

extension String {
    /// The string truncated to fit in an error message, with control characters escaped.
    var printable: String {
        let limit = 80
        let text = unicodeScalars.prefix(limit).map { $0.value < 0x20 ? $0.escaped(asASCII: true) : String($0) }
            .joined()
        return unicodeScalars.count > limit ? text + "…" : text
    }
}
