public import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// The record that a contender stores in its znode, as JSON.
public struct Owner: Hashable, Sendable, Codable {
    /// The name of the host on which the contender's process runs.
    public var host: String
    /// The ID of that process.
    public var pid: Int32
    /// A description of the application; see ``DistributedLock/Options/label``.
    public var label: String?
    /// The time when the contender entered the queue according to its own clock, in milliseconds since 1970.
    public var entered: Int64
    /// Application-defined data, in any format, for clients that inspect the queue; see
    /// ``DistributedLock/Options/payload``.
    public var payload: [UInt8]?
    /// The request to release the lock, if one has been made; see ``DistributedLock/revoke(token:reason:)``.
    public var revocation: RevocationRequest?
    /// Whether the tasks of the process share this contender and take turns
    /// (``DistributedLock/Fairness/perProcess(maxConsecutive:linger:)``). `nil` if they do not.
    public var takesTurns: Bool?
    /// The znodes of the locks that the contender's task, or an enclosing `zklock run`, held when it requested this
    /// lock, outermost first. Each path is relative to the chroot of the client that held it. `nil` if there were none.
    /// See <doc:Deadlocks> for the locks that are listed.
    ///
    /// Recording these locks adds no request.
    public var holding: [NodePath]?

    /// Creates a record, for tests.
    public init(
        host: String, pid: Int32, label: String? = nil, entered: Int64, payload: [UInt8]? = nil,
        revocation: RevocationRequest? = nil, takesTurns: Bool? = nil
    ) {
        self.host = host
        self.pid = pid
        self.label = label
        self.entered = entered
        self.payload = payload
        self.revocation = revocation
        self.takesTurns = takesTurns
    }

    /// The maximum length of a label, in UTF-8 bytes.
    public static let maximumLabelLength = 4096
    /// The maximum size of a payload, in bytes.
    public static let maximumPayloadLength = 65536

    /// Decodes a record. Returns `nil` if the data is not a record, for example because another client library wrote
    /// it.
    public init?(_ data: [UInt8]) {
        // Skip decoding if the data is longer than any valid record, even one with every character escaped.
        guard data.count <= Self.maximumRecordLength,
            let owner = try? JSONDecoder().decode(Owner.self, from: Data(data))
        else { return nil }
        self = owner
    }

    private static let maximumRecordLength =
        6 * (maximumLabelLength + RevocationRequest.maximumReasonLength) + 2 * maximumPayloadLength + 1024

    /// Returns the record of this process, with the current time.
    static func current(label: String?, payload: [UInt8]? = nil, takesTurns: Bool = false) -> Owner {
        Owner(
            host: hostName, pid: getpid(), label: label, entered: milliseconds, payload: payload,
            takesTurns: takesTurns ? true : nil)
    }

    /// The current time in milliseconds since 1970.
    static var milliseconds: Int64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return Int64(now.tv_sec) * 1000 + Int64(now.tv_nsec) / 1_000_000
    }

    private static let hostName: String = {
        var name = [CChar](repeating: 0, count: 256)
        gethostname(&name, name.count - 1)
        return String(decoding: name.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }()

    var data: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // Encoding cannot fail, because the record has only strings and numbers. In any case, a contender with an empty
        // record is still valid.
        return (try? encoder.encode(self)).map { [UInt8]($0) } ?? []
    }
}

extension Owner {
    private enum CodingKeys: String, CodingKey {
        case host, pid, label, entered, payload, revocation, takesTurns, holding
    }

    public init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        host = try container.decode(String.self, forKey: .host)
        pid = try container.decode(Int32.self, forKey: .pid)
        label = try container.decodeIfPresent(String.self, forKey: .label)
        entered = try container.decode(Int64.self, forKey: .entered)
        // Base64 in JSON.
        payload = try container.decodeIfPresent(Data.self, forKey: .payload).map { [UInt8]($0) }
        revocation = try container.decodeIfPresent(RevocationRequest.self, forKey: .revocation)
        takesTurns = try container.decodeIfPresent(Bool.self, forKey: .takesTurns)
        // The list is only a diagnostic aid, so a malformed one does not invalidate the record.
        holding = (try? container.decodeIfPresent([String].self, forKey: .holding))?.compactMap { try? NodePath($0) }
    }

    public func encode(to encoder: any Encoder) throws {
        var container = encoder.container(keyedBy: CodingKeys.self)
        try container.encode(host, forKey: .host)
        try container.encode(pid, forKey: .pid)
        try container.encodeIfPresent(label, forKey: .label)
        try container.encode(entered, forKey: .entered)
        try container.encodeIfPresent(payload.map { Data($0) }, forKey: .payload)
        try container.encodeIfPresent(revocation, forKey: .revocation)
        try container.encodeIfPresent(takesTurns, forKey: .takesTurns)
        try container.encodeIfPresent(holding?.map(\.string), forKey: .holding)
    }
}

extension Owner: CustomStringConvertible {
    /// The host, process ID and label, sanitized for terminals and logs.
    public var description: String {
        ("\(host):\(pid)" + (label.map { " (\($0))" } ?? "")).sanitized
    }
}
