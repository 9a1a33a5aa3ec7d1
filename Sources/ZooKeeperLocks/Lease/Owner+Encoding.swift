import ZooKeeper

#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

extension Owner {
    private static let head = Array(#"{"entered":"#.utf8)
    /// The `host` field with its leading comma.
    private static let hostField: [UInt8] = {
        let record = Owner(host: current(label: nil).host, pid: 0, entered: 0).data
        return Array(record.dropFirst(head.count + 1).dropLast(#","pid":0}"#.utf8.count))
    }()

    /// Returns the encoded form of ``current(label:payload:takesTurns:)``, or `nil` if the label needs an escape.
    ///
    /// A record is written on every acquire, and `JSONEncoder` would cost more than the rest of the call.
    private static func plainRecord(label: String?, takesTurns: Bool) -> [UInt8]? {
        var record: [UInt8] = []
        record.reserveCapacity(80 + hostField.count + (label?.utf8.count ?? 0))
        record += head
        record += String(milliseconds).utf8
        record += hostField
        if let label {
            guard label.utf8.allSatisfy({ $0 >= 0x20 && $0 != UInt8(ascii: "\"") && $0 != UInt8(ascii: "\\") }) else {
                return nil
            }
            record += #","label":""#.utf8
            record += label.utf8
            record.append(UInt8(ascii: "\""))
        }
        record += #","pid":"#.utf8
        record += String(getpid()).utf8
        if takesTurns { record += #","takesTurns":true"#.utf8 }
        record.append(UInt8(ascii: "}"))
        return record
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
