import ZooKeeper
import ZooKeeperLocks

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The JSON that the releases have written, with the fields that the public interface exposes.
///
/// The checks take times and process IDs from these types, so none of them may use the library's own decoding.
enum Written {
    struct Owner: Decodable {
        var host: String
        var pid: Int32
        var label: String?
        var entered: Int64
        var payload: Data?
        var revocation: Revocation?
        var takesTurns: Bool?
        var holding: [String]?

        var value: ZooKeeperLocks.Owner {
            var owner = ZooKeeperLocks.Owner(host: host, pid: pid, label: label, entered: entered)
            owner.payload = payload.map { [UInt8]($0) }
            owner.revocation = revocation?.value
            owner.takesTurns = takesTurns
            owner.holding = holding?.compactMap { try? NodePath($0) }
            return owner
        }
    }

    struct Revocation: Decodable {
        var host: String
        var pid: Int32
        var reason: String
        var requested: Int64

        var value: RevocationRequest { RevocationRequest(host: host, pid: pid, reason: reason, requested: requested) }
    }

    struct ResultHeader: Decodable {
        var owner: Owner
    }

    struct Run: Decodable {
        var scheduled: Int64
        var attempt: Int
        var outcome: String
        var owner: Owner
        var started: Int64
        var duration: Int64?
        var failure: String?
        var lastSuccess: Int64?
        var request: Request?
        var stop: Intervention?
    }

    struct History: Decodable {
        var attempts: [Run]
    }

    struct Control: Decodable {
        var timetable: Timetable
        var pause: Intervention?
        var request: Request?
        var membership: String?
    }

    struct Timetable: Decodable {
        var schedule: String
        var next: Int64?
        var delay: Int64?
    }

    struct Request: Decodable {
        var owner: Owner
        var scheduled: Int64?
    }

    /// A pause or a stop.
    struct Intervention: Decodable {
        var owner: Owner
        var reason: String
    }

    static func date(_ milliseconds: Int64) -> Date { Date(timeIntervalSince1970: Double(milliseconds) / 1000) }
}

extension Fixture.Znode {
    /// Decodes the first line of the data.
    func written<Value: Decodable>(_ type: Value.Type) throws -> Value {
        try JSONDecoder().decode(type, from: Data(data.prefix { $0 != "\n" }.utf8))
    }
}
