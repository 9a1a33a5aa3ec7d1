import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The contents of one of the persistent znodes under a job's path, stored as JSON. Times are milliseconds since 1970.
protocol JobData: Hashable, Sendable, Codable {
    static var nodeName: String { get }

    var format: Int { get }

    /// The times, durations and counts in the value. Decoding rejects any that could overflow in a calculation.
    var numbers: [Int64?] { get }
}

private struct Header: Decodable {
    var format: Int
}

extension JobData {
    static var currentFormat: Int { 1 }

    /// Decodes a znode's data, or returns `nil` if it is empty.
    ///
    /// - Throws: `invalidArgument` for any other data, which must not be overwritten.
    init?(_ data: [UInt8], at node: NodePath) throws(ZooKeeperError) {
        guard !data.isEmpty else { return nil }
        // A larger time, duration or count could overflow in a calculation.
        let numberLimit: UInt64 = 1 << 53
        guard let value = try? JSONDecoder().decode(Self.self, from: Data(data)), value.format == Self.currentFormat,
            value.numbers.allSatisfy({ ($0?.magnitude ?? 0) < numberLimit })
        else {
            let format = try? JSONDecoder().decode(Header.self, from: Data(data)).format
            throw ZooKeeperError(
                .invalidArgument, operation: "schedule", path: node,
                detail: (format ?? 0) > Self.currentFormat
                    ? "the job's record has a newer format than this version can read; upgrade this client"
                    : "the znode contains unrecognized data and was not overwritten; delete it or use another path")
        }
        self = value
    }

    var data: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // The value contains only strings, integers and Booleans, so encoding cannot fail.
        return (try? encoder.encode(self)).map { [UInt8]($0) } ?? []
    }
}

/// A value that was read from one of a job's znodes.
struct Stored<Value: JobData>: Sendable {
    /// `nil` if the znode is empty or does not exist. It is boxed, because async frames contain many copies.
    @Boxed var value: Value? = nil
    /// `nil` if the znode does not exist.
    var version: Int32?
    /// The ID of the transaction that created the znode, or `nil` if it did not exist when it was read.
    var creationZxid: Int64?
    /// When the znode was last written before it was read, on the servers' clock.
    var modificationTime: Int64?
}

extension Stored {
    init(_ contents: (data: [UInt8], stat: Stat)?, at node: NodePath) throws(ZooKeeperError) {
        self.init(
            value: try Value(contents?.data ?? [], at: node), version: contents?.stat.version,
            creationZxid: contents?.stat.czxid, modificationTime: contents?.stat.mtime)
    }
}
