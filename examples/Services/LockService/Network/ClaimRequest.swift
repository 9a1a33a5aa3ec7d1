import Hummingbird

/// The body of a request that creates a claim. Field names may be in any letter case, because the JSON encoders of Go
/// and .NET capitalize them by default.
struct ClaimRequest: Decodable {
    var owner: String?
    var lifetime: Double?

    init(from decoder: any Decoder) throws {
        let fields = try decoder.container(keyedBy: Key.self)
        func value<Value: Decodable>(_ name: String) throws -> Value? {
            guard let spelling = try spelling(of: name, among: fields.allKeys.map(\.stringValue)) else { return nil }
            return try fields.decodeIfPresent(Value.self, forKey: Key(stringValue: spelling))
        }
        owner = try value("owner")
        lifetime = try value("lifetime")
    }

    private struct Key: CodingKey {
        var stringValue: String
        var intValue: Int? { nil }

        init(stringValue: String) { self.stringValue = stringValue }
        init?(intValue: Int) { nil }
    }
}

/// Returns the key that equals the lowercase `name`, or else the one that differs from it only in letter case.
///
/// - Throws: `HTTPError` if several keys differ from `name` only in letter case and none equals it.
func spelling(of name: String, among keys: [String]) throws -> String? {
    let matches = Set(keys.filter { $0.lowercased() == name })
    if matches.contains(name) { return name }
    guard matches.count <= 1 else {
        throw HTTPError(
            .badRequest, message: "\(name) is given as \(matches.sorted().joined(separator: " and ")): send it once")
    }
    return matches.first
}
