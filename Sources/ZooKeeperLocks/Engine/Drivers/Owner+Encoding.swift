import ZooKeeper

#if canImport(Glibc)
import Glibc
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
        guard label?.utf8.allSatisfy({ $0 >= 0x20 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }) ?? true
        else { return nil }
        // The field names, the punctuation and the two numbers take at most 78 bytes.
        let capacity = 80 + hostField.count + (label?.utf8.count ?? 0)
        return Array(unsafeUninitializedCapacity: capacity) { buffer, count in
            func add(_ bytes: some Collection<UInt8>) { count = buffer[count...].initialize(fromContentsOf: bytes) }
            func add(_ text: StaticString) { text.withUTF8Buffer(add) }
            func add(_ number: Int64) {
                if number < 0 { add("-") }
                let start = count
                var rest = number.magnitude
                repeat {
                    buffer[count] = UInt8(ascii: "0") + UInt8(rest % 10)
                    (count, rest) = (count + 1, rest / 10)
                } while rest > 0
                buffer[start..<count].reverse()
            }
            add(#"{"entered":"#)
            add(milliseconds)
            add(hostField)
            if let label {
                add(#","label":""#)
                add(label.utf8)
                add("\"")
            }
            add(pidField)
            add(takesTurns ? #","takesTurns":true}"# as StaticString : "}")
        }
    }

    /// Returns the data that a contender writes into its znode.
    ///
    /// - Parameter nodes: The znodes that its task already holds.
    static func record(
        _ configuration: QueueConfiguration, takesTurns: Bool = false, holding nodes: [NodePath]? = nil
    ) -> [UInt8] {
        let plain = configuration.payload == nil ? plainRecord(label: configuration.label, takesTurns: takesTurns) : nil
        var record =
            plain ?? current(label: configuration.label, payload: configuration.payload, takesTurns: takesTurns).data
        if let nodes { add(nodes, to: &record) }
        return record
    }

    /// Adds ``holding`` to an encoded record, so that a nested acquire can avoid `JSONEncoder` too.
    private static func add(_ nodes: [NodePath], to record: inout [UInt8]) {
        let (quote, backslash) = (UInt8(ascii: "\""), UInt8(ascii: "\\"))
        // Replace the closing brace.
        guard record.popLast() != nil else { return }
        record += #","holding":["#.utf8
        for (index, node) in nodes.enumerated() {
            if index > 0 { record.append(UInt8(ascii: ",")) }
            record.append(quote)
            // A path contains no control characters, so only these two need an escape.
            for byte in node.string.utf8 {
                if byte == quote || byte == backslash { record.append(backslash) }
                record.append(byte)
            }
            record.append(quote)
        }
        record += "]}".utf8
    }
}
