import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The contents of the result's znode: a one-line JSON header followed by the result's bytes.
struct RunOnceRecord: Hashable, Sendable {
    enum Kind: Hashable, Sendable {
        case value([UInt8])
        /// The body has returned, but its result could not be stored.
        ///
        /// Its header has no `kind`. Releases up to 1.0.2 would replace an unknown kind, and so repeat the work. They
        /// take this record for another application's data instead, and fail.
        case finished
        case failure(String)
        /// A body with a fingerprint has started. It is stored as an invalidation with that field, which 0.9.2 ignores.
        case started
        /// The previous result or failure is no longer valid.
        case invalidated
        /// A result that was invalidated during its computation, which began when the znode's `mzxid` was `basis`.
        ///
        /// It is stored as an invalidation with an extra field and a payload, both of which 0.6.0 and earlier ignore.
        case superseded([UInt8], basis: Int64)
    }

    var kind: Kind
    /// A unique ID that lets a process recognize a record that it wrote.
    var run: String
    var owner: Owner?
    /// The fingerprint of the call that wrote the record. An invalidation has none.
    var fingerprint: [UInt8]?

    /// Whether the record rejects other fingerprints. That of a superseded result only selects the waiters that receive it.
    var reservesPath: Bool { if case .superseded = kind { false } else { fingerprint != nil } }

    private struct Header: Codable {
        var kind: String?
        var finished: Bool?
        var run: String
        var owner: Owner?
        var failure: String?
        var basis: Int64?
        var fingerprint: Data?
    }

    init(_ kind: Kind, run: String, owner: Owner?, fingerprint: [UInt8]? = nil) {
        self.kind = kind
        self.run = run
        self.owner = owner
        self.fingerprint = fingerprint
    }

    /// Parses a record. Returns `nil` if the data is not a record.
    init?(_ data: [UInt8]) {
        guard let (header, end) = Self.header(of: data) else { return nil }
        switch header.kind {
        case "value": kind = .value(Array(data[(end + 1)...]))
        case nil: kind = .finished
        case "failure": kind = .failure(header.failure ?? "")
        // `superseded` and `started` are stored as an invalidation with an extra field, which earlier releases ignore.
        case "invalidated":
            if let basis = header.basis {
                kind = .superseded(Array(data[(end + 1)...]), basis: basis)
            } else if header.fingerprint != nil {
                kind = .started
            } else {
                kind = .invalidated
            }
        default: return nil
        }
        run = header.run
        owner = header.owner
        fingerprint = header.fingerprint.map { [UInt8]($0) }
    }

    private static func header(of data: [UInt8]) -> (header: Header, end: Int)? {
        guard let end = data.firstIndex(of: UInt8(ascii: "\n")),
            let header = try? JSONDecoder().decode(Header.self, from: Data(data[..<end])),
            header.kind != nil || header.finished == true
        else { return nil }
        return (header, end)
    }

    /// Returns whether `data` can safely be overwritten. That is the case if it is empty or is a record, including a
    /// kind of record that only a later version understands.
    static func mayReplace(_ data: [UInt8]) -> Bool { data.isEmpty || header(of: data) != nil }

    var data: [UInt8] {
        var header = Header(kind: "invalidated", run: run, owner: owner, fingerprint: fingerprint.map { Data($0) })
        var payload: [UInt8] = []
        switch kind {
        case .value(let bytes):
            header.kind = "value"
            payload = bytes
        case .finished:
            header.kind = nil
            header.finished = true
        case .failure(let description):
            header.kind = "failure"
            header.failure = description
        case .superseded(let bytes, let basis):
            header.basis = basis
            payload = bytes
        case .started, .invalidated: break
        }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // The header contains only strings and numbers, so encoding cannot fail.
        return ((try? encoder.encode(header)).map { [UInt8]($0) } ?? []) + [UInt8(ascii: "\n")] + payload
    }
}
