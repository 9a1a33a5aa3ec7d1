import ZooKeeper

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

extension Owner {
    /// The `host` field with its leading comma.
    private static let hostField: [UInt8] = {
        let record = Owner(host: current(label: nil).host, pid: 0, entered: 0).data
        return Array(record.dropFirst(#"{"entered":0"#.utf8.count).dropLast(#","pid":0}"#.utf8.count))
    }()

    /// The `pid` field with its leading comma. The client's threads do not survive a fork, so the ID cannot change.
    private static let pidField = Array(#","pid":\#(getpid())"#.utf8)

    /// Returns the encoded form of ``current(label:payload:takesTurns:)``, or `nil` if the label needs an escape.
    ///
    /// A record is written on every acquire, and `JSONEncoder` would cost more than the rest of the call.
    private static func plainRecord(label: String?, takesTurns: Bool) -> [UInt8]? {
        func needsEscape(_ byte: UInt8) -> Bool {
            let isControlCharacter = byte < UInt8(ascii: " ")
            return isControlCharacter || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\")
        }
        if let label, label.utf8.contains(where: needsEscape) { return nil }
        let time = milliseconds
        // The digits are written without a sign, so a time before 1970 needs the encoder too.
        guard time >= 0 else { return nil }
        // The field names, the punctuation and the time take at most 64 bytes.
        let capacity = 64 + hostField.count + pidField.count + (label?.utf8.count ?? 0)
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: capacity) { buffer -> [UInt8] in
            var record = ByteWriter(buffer: buffer)
            record.append(#"{"entered":"#)
            record.append(digitsOf: time.magnitude)
            hostField.withUnsafeBufferPointer { record.append($0) }
            if let label {
                record.append(#","label":""#)
                label.withBytes { record.append($0) }
                record.append("\"")
            }
            pidField.withUnsafeBufferPointer { record.append($0) }
            record.append(takesTurns ? #","takesTurns":true}"# : "}")
            return Array(UnsafeBufferPointer(rebasing: buffer[..<record.count]))
        }
    }

    /// Returns the data that a contender writes into its znode.
    ///
    /// - Parameter nodes: The znodes that its task already holds.
    static func record(
        _ configuration: QueueConfiguration, takesTurns: Bool = false, holding nodes: [NodePath]? = nil
    ) -> [UInt8] {
        record(label: configuration.label, payload: configuration.payload, takesTurns: takesTurns, holding: nodes)
    }

    /// Returns the same data from the two settings that it depends on, which saves a copy of the configuration.
    static func record(label: String?, payload: [UInt8]?, takesTurns: Bool, holding nodes: [NodePath]?) -> [UInt8] {
        let plain = payload == nil ? plainRecord(label: label, takesTurns: takesTurns) : nil
        var record = plain ?? current(label: label, payload: payload, takesTurns: takesTurns).data
        if let nodes { add(nodes.map(\.string), named: "holding", to: &record) }
        return record
    }

    /// Adds ``holding`` or ``QueueLinks`` to an encoded record, so that such an acquire can avoid `JSONEncoder` too.
    static func add(_ paths: [String], named field: String, to record: inout [UInt8]) {
        // Replace the closing brace.
        guard record.popLast() != nil else { return }
        record += #","\#(field)":["#.utf8
        for (index, path) in paths.enumerated() {
            if index > 0 { record.append(UInt8(ascii: ",")) }
            append(path: path, to: &record)
        }
        record += "]}".utf8
    }

    private static func append(path: String, to record: inout [UInt8]) {
        let quote = UInt8(ascii: "\"")
        let backslash = UInt8(ascii: "\\")
        record.append(quote)
        // A path contains no control characters, so only these two need an escape.
        for byte in path.utf8 {
            if byte == quote || byte == backslash { record.append(backslash) }
            record.append(byte)
        }
        record.append(quote)
    }
}

/// Fills a buffer that is known to be large enough, which is much cheaper than appending to an array.
private struct ByteWriter {
    let buffer: UnsafeMutableBufferPointer<UInt8>
    var count = 0

    mutating func append(_ bytes: UnsafeBufferPointer<UInt8>) {
        count = buffer[count...].initialize(fromContentsOf: bytes)
    }

    mutating func append(_ text: StaticString) { text.withUTF8Buffer { append($0) } }

    mutating func append(digitsOf number: UInt64) {
        let maximumDigitCount = 20
        withUnsafeTemporaryAllocation(of: UInt8.self, capacity: maximumDigitCount) { digits in
            var start = digits.count
            var rest = number
            repeat {
                start -= 1
                digits.initializeElement(at: start, to: UInt8(ascii: "0") + UInt8(rest % 10))
                rest /= 10
            } while rest > 0
            append(UnsafeBufferPointer(rebasing: digits[start...]))
        }
    }
}
