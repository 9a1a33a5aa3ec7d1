#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The changes that were made to all semaphores under a path, stored as JSON in a child of that path.
///
/// The servers delete an idle semaphore, so a change cannot reach all of them. This record lets a client that specifies
/// two numbers create a missing path with the new one. Safety does not depend on it, because all clients use the number
/// that the semaphore's path stores.
///
/// For example, `{"format":1,"replaced":{"7":3}}` maps the previous number 7 to 3. The nearest ancestor with an entry for a
/// semaphore's previous number applies. A new record starts with its ancestors' entries, and a change updates every record
/// under its path.
struct PermitChanges: Hashable, Sendable, Codable {
    /// No key has this name; see ``KeyName``.
    static let nodeName: String = "%permits"

    private var format: Int = 1
    /// The new number for each previous one.
    private(set) var replaced: [Int: Int] = [:]

    init() {}

    /// Returns `nil` for another format or other data.
    init?(_ data: [UInt8]) {
        guard let changes = try? JSONDecoder().decode(Self.self, from: Data(data)), changes.format == 1 else {
            return nil
        }
        self = changes
    }

    var data: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = .sortedKeys
        // The value contains only integers, so encoding cannot fail.
        return (try? encoder.encode(self)).map { [UInt8]($0) } ?? []
    }

    mutating func record(_ permits: Int, replacing previous: Set<Int>) {
        // This also changes the semaphores that got one of those numbers from an earlier change.
        replaced = replaced.mapValues { previous.contains($0) ? permits : $0 }
        for number in previous { replaced[number] = permits }
    }

    /// Adds the entries of a record further up, unless this one overrides them.
    mutating func inherit(from ancestor: Self) { replaced.merge(ancestor.replaced) { own, _ in own } }
}
