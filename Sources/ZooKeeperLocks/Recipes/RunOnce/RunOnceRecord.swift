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
        /// A body is about to start, or has started.
        ///
        /// With a fingerprint, it is stored as an invalidation, as in 2.0.0. Without one, it has a kind that 2.0.0 replaces
        /// but never removes, because that removal would not notice that a failed call has deleted the record meanwhile.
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
    /// The time to live of that call in milliseconds, before which no ``ResultStore`` deletes the record.
    var timeToLive: Int64?

    /// Whether the record only shows that a call has created the path, so that no caller depends on it.
    var isUnused: Bool { kind == .started && fingerprint == nil }

    /// Whether the record rejects other fingerprints. That of a superseded result only selects the waiters that receive it.
    var reservesPath: Bool { if case .superseded = kind { false } else { fingerprint != nil } }

    private struct Header: Decodable {
        var kind: String?
        var finished: Bool?
        var run: String
        var owner: Owner?
        var failure: String?
        var basis: Int64?
        var fingerprint: Data?
        var started: Bool?
        var timeToLive: Int64?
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
        case "started": kind = .started
        case "failure": kind = .failure(header.failure ?? "")
        // `superseded` and `started` can be stored as an invalidation with an extra field, which earlier releases ignore.
        case "invalidated":
            if let basis = header.basis {
                kind = .superseded(Array(data[(end + 1)...]), basis: basis)
            } else if header.started == true || header.fingerprint != nil {
                kind = .started
            } else {
                kind = .invalidated
            }
        default: return nil
        }
        run = header.run
        owner = header.owner
        fingerprint = header.fingerprint.map { [UInt8]($0) }
        timeToLive = header.timeToLive
    }

    /// How every release begins a result without a fingerprint, because the fields are sorted.
    private static let plainValuePrefix: [UInt8] = Array(#"{"kind":"value","owner":{"entered":"#.utf8)

    /// Parses only the kind of a result without a fingerprint, and returns `nil` for any other data. Decoding the rest of
    /// the header would be the most expensive part of a cache hit.
    init?(plainValue data: [UInt8]) {
        guard data.starts(with: Self.plainValuePrefix), let end = data.firstIndex(of: UInt8(ascii: "\n")) else {
            return nil
        }
        self.init(.value(Array(data[(end + 1)...])), run: "", owner: nil)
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

    /// Returns the stored form of a record. `JSONEncoder` would cost more than the servers' share of a new result.
    ///
    /// - Parameters:
    ///   - run: A UUID.
    ///   - owner: The JSON of an ``Owner``.
    ///   - length: The length to which a shorter record is padded with spaces.
    static func data(
        _ kind: Kind, run: String, owner: [UInt8], fingerprint: [UInt8]? = nil, timeToLive: Int64? = nil,
        paddedTo length: Int = 0
    ) -> [UInt8] {
        var data: [UInt8] = []
        data.reserveCapacity(owner.count + 160)
        func add(_ parts: String...) {
            for part in parts { part.withBytes { data += $0 } }
        }
        add("{")
        if case .superseded(_, let basis) = kind { add(#""basis":"#, String(basis), ",") }
        // Encoding a string cannot fail.
        if case .failure(let text) = kind, let json = try? JSONEncoder().encode(text) {
            add(#""failure":"#, String(decoding: json, as: UTF8.self), ",")
        }
        if let fingerprint { add(#""fingerprint":""#, Data(fingerprint).base64EncodedString(), #"","#) }
        switch kind {
        case .finished: add(#""finished":true,"owner":"#)
        case .value: add(#""kind":"value","owner":"#)
        case .failure: add(#""kind":"failure","owner":"#)
        case .started where fingerprint == nil: add(#""kind":"started","owner":"#)
        case .started, .invalidated, .superseded: add(#""kind":"invalidated","owner":"#)
        }
        data += owner
        add(#","run":""#, run, "\"")
        if let timeToLive { add(#","timeToLive":"#, String(timeToLive)) }

        let payload: [UInt8] =
            switch kind {
            case .value(let bytes), .superseded(let bytes, _): bytes
            case .finished, .failure, .started, .invalidated: []
            }
        let end = "}\n"
        data += repeatElement(UInt8(ascii: " "), count: max(0, length - data.count - end.utf8.count - payload.count))
        add(end)
        data += payload
        return data
    }
}
