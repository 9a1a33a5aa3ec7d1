import ZooKeeper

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

/// A request that a contender release its lock. It is stored in the contender's znode, alongside the ``Owner`` record.
///
/// The holder is notified through ``LeaseEvent/revocationRequested(_:)`` and ``Lease/revocation``. It can finish its
/// work first, or ignore the request. To release a lock forcibly, use ``DistributedLock/break(token:after:)``.
///
/// Apache Curator's `Revoker` overwrites the znode's data with `__REVOKE__` instead. This library recognizes such a
/// request too, but all of its properties are `nil`.
public struct RevocationRequest: Hashable, Sendable, Codable {
    /// The host name of the requesting process.
    public var host: String?
    /// The ID of the requesting process.
    public var pid: Int32?
    /// A human-readable reason of at most ``maximumReasonLength`` bytes.
    public var reason: String?
    /// When the request was made, in milliseconds since 1970 according to the requesting process's clock.
    public var requested: Int64?

    /// The maximum length of a reason, in UTF-8 bytes.
    public static let maximumReasonLength = 1024

    /// Creates a request without sending it. To send one, use ``DistributedLock/revoke(token:reason:)``.
    public init(host: String? = nil, pid: Int32? = nil, reason: String? = nil, requested: Int64? = nil) {
        self.host = host
        self.pid = pid
        self.reason = reason
        self.requested = requested
    }

    /// The data that Curator writes to request revocation.
    static let curatorRevokeData = [UInt8]("__REVOKE__".utf8)

    /// Parses the request in a contender's data. Returns `nil` if there is none.
    init?(contenderData data: [UInt8]) {
        if data == Self.curatorRevokeData {
            self.init()
        } else if let request = Owner(data)?.revocation {
            self = request
        } else {
            return nil
        }
    }

    /// Returns a request from this process, with the current time.
    static func current(reason: String?) -> RevocationRequest {
        let owner = Owner.current(label: nil)
        return RevocationRequest(host: owner.host, pid: owner.pid, reason: reason, requested: owner.entered)
    }

    /// Returns a contender's data with this request added, replacing any earlier request. The rest of the record is
    /// preserved, including unknown fields.
    ///
    /// - Returns: `nil` if the contender would not notice the request, because its library does not support revocation
    ///   or it has not opted in.
    func added(to data: [UInt8], of naming: QueueEntry.Naming) -> [UInt8]? {
        // A Curator contender has empty data if and only if it was made revocable. Contenders from kazoo and
        // go-zookeeper can also have empty data, but they never read it.
        let isRevocableCuratorLock = data.isEmpty && naming == .curator
        if isRevocableCuratorLock || data == Self.curatorRevokeData { return Self.curatorRevokeData }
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
    /// The requester and the reason, sanitized for terminals and logs.
    public var description: String {
        let requester = host.map { "by \($0)" + (pid.map { ":\($0)" } ?? "") } ?? "by an unknown client"
        return (requester + (reason.map { ": \($0)" } ?? "")).sanitized
    }
}
