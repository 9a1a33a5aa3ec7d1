import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// A request to give up a lock, written into the znode of the contender that is asked, beside its ``Owner`` record.
///
/// The holder is told (``LeaseEvent/revocationRequested(_:)``, ``Lease/revocation``) and decides what to do: it may end
/// its work in its own time, or ignore the request. ``DistributedLock/break(token:after:)`` does not ask.
///
/// Apache Curator's `Revoker` writes `__REVOKE__` instead, over whatever was there. Such a request is understood, too,
/// but has no details.
public struct RevocationRequest: Hashable, Sendable, Codable {
    /// The host of the process that asks.
    public var host: String?
    /// The number of that process.
    public var pid: Int32?
    /// The reason, for people; at most ``maximumReasonLength`` bytes.
    public var reason: String?
    /// When the request was made, by the clock of the process that asks, in milliseconds since 1970.
    public var requested: Int64?

    /// The longest reason, in UTF-8 bytes.
    public static let maximumReasonLength = 1024

    /// Creates a request. ``DistributedLock/revoke(token:reason:)`` does so, and delivers it.
    public init(host: String? = nil, pid: Int32? = nil, reason: String? = nil, requested: Int64? = nil) {
        self.host = host
        self.pid = pid
        self.reason = reason
        self.requested = requested
    }

    /// The data that Curator writes as a request.
    static let curatorsMark = [UInt8]("__REVOKE__".utf8)

    /// Reads the request in a contender's data; `nil` if there is none.
    init?(contendersData data: [UInt8]) {
        if data == Self.curatorsMark {
            self.init()
        } else if let request = Owner(data)?.revocation {
            self = request
        } else {
            return nil
        }
    }

    /// Returns a request that this process makes at this moment.
    static func current(reason: String?) -> RevocationRequest {
        let here = Owner.current(label: nil)
        return RevocationRequest(host: here.host, pid: here.pid, reason: reason, requested: here.entered)
    }

    /// Returns a contender's data with this request added. The contender's record is kept, including fields that this
    /// version does not know. An older request is replaced.
    ///
    /// - Returns: `nil` for a contender that would not notice: its library does not know such requests, or the
    ///   contender has not asked to be told.
    func added(to data: [UInt8], of naming: QueueEntry.Naming) -> [UInt8]? {
        // Curator's contenders have empty data if, and only if, they were made revocable. Those of kazoo and
        // go-zookeeper may have empty data, too, but never look at it.
        if data == Self.curatorsMark || data.isEmpty && naming == .curator { return Self.curatorsMark }
        guard Owner(data) != nil, var record = try? JSONDecoder().decode([String: JSONValue].self, from: Data(data))
        else { return nil }
        record["revocation"] = .object(
            [
                "host": host.map { .string($0) }, "pid": pid.map { .integer(Int64($0)) },
                "reason": reason.map { .string($0) }, "requested": requested.map { .integer($0) },
            ].compactMapValues { $0 })
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        return (try? encoder.encode(record)).map { [UInt8]($0) }
    }
}

extension RevocationRequest: CustomStringConvertible {
    /// Who asks, and why, safe for terminals and logs.
    public var description: String {
        let asker = host.map { "by \($0)" + (pid.map { ":\($0)" } ?? "") } ?? "by somebody"
        return (asker + (reason.map { ": \($0)" } ?? "")).plain
    }
}
