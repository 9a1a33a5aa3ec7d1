import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The data of a result's znode: a line that describes the result, and the result's bytes.
struct RunOnceRecord: Hashable, Sendable {
    enum Kind: Hashable, Sendable {
        case value([UInt8])
        case failure(String)
        /// The result, or the failure, that was there does not count any more.
        case invalidated
    }

    var kind: Kind
    /// A unique value, by which a process recognises the record that it has written itself.
    var run: String
    var owner: Owner?

    private struct Head: Codable {
        var kind: String
        var run: String
        var owner: Owner?
        var failure: String?
    }

    init(_ kind: Kind, run: String, owner: Owner?) {
        self.kind = kind
        self.run = run
        self.owner = owner
    }

    /// Reads a record; `nil` if the data is something else.
    init?(_ data: [UInt8]) {
        guard let (head, end) = Self.head(of: data) else { return nil }
        switch head.kind {
        case "value": kind = .value(Array(data[(end + 1)...]))
        case "failure": kind = .failure(head.failure ?? "")
        case "invalidated": kind = .invalidated
        default: return nil
        }
        run = head.run
        owner = head.owner
    }

    private static func head(of data: [UInt8]) -> (head: Head, end: Int)? {
        guard let end = data.firstIndex(of: UInt8(ascii: "\n")),
            let head = try? JSONDecoder().decode(Head.self, from: Data(data[..<end]))
        else { return nil }
        return (head, end)
    }

    /// Whether data in the place of a result may be overwritten: it is empty, or it is a record, even one of a kind
    /// that only later versions know.
    static func mayReplace(_ data: [UInt8]) -> Bool { data.isEmpty || head(of: data) != nil }

    var data: [UInt8] {
        var head = Head(kind: "invalidated", run: run, owner: owner)
        var payload: [UInt8] = []
        switch kind {
        case .value(let bytes): (head.kind, payload) = ("value", bytes)
        case .failure(let description): (head.kind, head.failure) = ("failure", description)
        case .invalidated: break
        }
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // There are only strings and numbers, so encoding cannot fail.
        return ((try? encoder.encode(head)).map { [UInt8]($0) } ?? []) + [UInt8(ascii: "\n")] + payload
    }
}
