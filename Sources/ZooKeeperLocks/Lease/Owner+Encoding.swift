import Locking
import ZooKeeper

#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

extension Owner {
    private struct Template {
        var label: String?
        var takesTurns: Bool
        var pid: Int32
        var tail: [UInt8]
    }

    /// The constant part of the most recent record. One cache entry is enough, because most processes use one label.
    private static let template = Locked<Template?>(nil)
    private static let head = Array("{\"entered\":".utf8)

    /// Returns the encoded form of ``current(label:)``. A record is written on every acquire, and records differ only
    /// in the `entered` timestamp, which comes first. The rest is therefore encoded once and cached.
    static func cachedRecord(label: String?, takesTurns: Bool = false) -> [UInt8] {
        let pid = getpid()
        let known = template.withLock { template in
            template.flatMap {
                $0.pid == pid && $0.label == label && $0.takesTurns == takesTurns ? $0.tail : nil
            }
        }
        let tail = known ?? tail(label, takesTurns, pid)
        var record: [UInt8] = []
        record.reserveCapacity(head.count + 20 + tail.count)
        record += head
        record += String(milliseconds).utf8
        record += tail
        return record
    }

    /// Returns the data that a contender writes into its znode.
    ///
    /// - Parameter nodes: The znodes that its task already holds.
    static func record(
        _ configuration: QueueConfiguration, takesTurns: Bool = false, holding nodes: [NodePath]? = nil
    ) -> [UInt8] {
        var record =
            configuration.payload == nil
            ? cachedRecord(label: configuration.label, takesTurns: takesTurns)
            : current(label: configuration.label, payload: configuration.payload, takesTurns: takesTurns).data
        if let nodes { add(nodes, to: &record) }
        return record
    }

    /// Adds ``holding`` to an encoded record, so that a nested acquire can use the cached encoding too.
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

    private static func tail(_ label: String?, _ takesTurns: Bool, _ pid: Int32) -> [UInt8] {
        var owner = current(label: label, takesTurns: takesTurns)
        owner.entered = 0
        let tail = Array(owner.data.dropFirst(head.count + 1))
        template.withLock { $0 = Template(label: label, takesTurns: takesTurns, pid: pid, tail: tail) }
        return tail
    }
}
