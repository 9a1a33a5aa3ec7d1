import ZooKeeper

/// The reversible mapping between the keys of a keyed lock and znode names.
///
/// ASCII letters, digits and `-._~` stand for themselves. Every other byte of the key's UTF-8 encoding is written as
/// `%` and two upper-case hexadecimal digits, as in a URL. The first byte is also escaped if the name would otherwise
/// be `.`, `..` or the name of a contender.
enum KeyName {
    static let maximumKeyLength = 1024

    private static let digits = Array("0123456789ABCDEF".utf8)

    /// Returns the znode name for `key`, with all reserved bytes percent-encoded.
    static func name(for key: String) -> String {
        // ZooKeeper rejects `.` and `..`, and a contender's name would count as an entry in the parent's queue.
        let escapesFirst = key == "." || key == ".." || ContenderName(key) != nil
        return key.withBytes { bytes in
            guard escapesFirst || !bytes.allSatisfy(isUnreserved) else { return key }
            var name: [UInt8] = []
            name.reserveCapacity(3 * bytes.count)
            for byte in bytes {
                if isUnreserved(byte), !(escapesFirst && name.isEmpty) {
                    name.append(byte)
                } else {
                    name += [UInt8(ascii: "%"), digits[Int(byte >> 4)], digits[Int(byte & 15)]]
                }
            }
            return String(decoding: name, as: UTF8.self)
        }
    }

    /// Returns the key that has this name, or `nil` if there is none.
    static func key(for name: String) -> String? {
        var rest = Array(name.utf8)[...]
        var bytes = [UInt8]()
        while let byte = rest.popFirst() {
            guard byte == UInt8(ascii: "%") else {
                bytes.append(byte)
                continue
            }
            guard let high = rest.popFirst().flatMap(digits.firstIndex),
                let low = rest.popFirst().flatMap(digits.firstIndex)
            else { return nil }
            bytes.append(UInt8(high << 4 | low))
        }
        let key = String(decoding: bytes, as: UTF8.self)
        // Encoding the key again rejects invalid UTF-8 and unnecessary escapes.
        return !key.isEmpty && self.name(for: key) == name ? key : nil
    }

    private static func isUnreserved(_ byte: UInt8) -> Bool {
        switch Unicode.Scalar(byte) {
        case "a"..."z", "A"..."Z", "0"..."9", "-", ".", "_", "~": true
        default: false
        }
    }
}
