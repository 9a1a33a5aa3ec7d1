#if NIOTransport
import SwiftASN1
import X509

/// Evaluates name constraints; see RFC 5280, section 4.2.1.10. swift-certificates lets a name that it cannot parse
/// escape an exclusion, and applies a URI's host to its subdomains.
extension GeneralName {
    private enum Match {
        case inside, outside
        /// The name has a syntax that cannot be compared exactly, which no constraint of its type allows.
        case unknown

        init(_ isInside: Bool) { self = isInside ? .inside : .outside }
    }

    /// Whether swift-certificates can evaluate constraints on this type of name.
    var isSupportedByVerifier: Bool {
        switch self {
        case .directoryName, .rfc822Name, .otherName: false
        default: true
        }
    }

    func satisfies(_ constraints: NameConstraints) -> Bool {
        let permitted = constraints.permittedSubtrees
        let isPermitted = permitted.contains { match($0) == .inside } || permitted.allSatisfy { match($0) == nil }
        return isPermitted && constraints.excludedSubtrees.compactMap { match($0) }.allSatisfy { $0 == .outside }
    }

    /// Returns `nil` if the constraint applies to another type of name.
    private func match(_ subtree: GeneralName) -> Match? {
        switch (self, subtree) {
        case (.dnsName(let name), .dnsName(let base)):
            return Match(DNSConstraints.domain(base.utf8, contains: name.utf8))
        case (.directoryName(let name), .directoryName(let base)):
            return Match(name.comparisonKey.starts(with: base.comparisonKey))
        case (.ipAddress(let name), .ipAddress(let base)): return Self.match(address: name.bytes, network: base.bytes)
        case (.rfc822Name(let name), .rfc822Name(let base)): return Self.match(email: name, base)
        case (.uniformResourceIdentifier(let name), .uniformResourceIdentifier(let base)):
            return Self.match(uri: name, base)
        case (.otherName(let name), .otherName(let base)): return name.typeID == base.typeID ? .unknown : nil
        // An internationalized email address; see RFC 8398.
        case (.otherName(let name), .rfc822Name): return name.typeID == "1.3.6.1.5.5.7.8.9" ? .unknown : nil
        default: return nil
        }
    }

    /// - Parameter network: An IPv4 or IPv6 address, followed by a mask of the same length.
    private static func match(address: ArraySlice<UInt8>, network: ArraySlice<UInt8>) -> Match {
        guard [4, 16].contains(address.count), [8, 32].contains(network.count) else { return .unknown }
        let isSameFamily = network.count == 2 * address.count
        let mask = network.dropFirst(address.count)
        let differences = zip(address, network).map(^)
        let maskedDifferences = zip(differences, mask).map(&)
        return Match(isSameFamily && maskedDifferences.allSatisfy { $0 == 0 })
    }

    /// - Parameter base: Either `host`, `@host` or `.domain`, which allow every user, or `user@host`.
    private static func match(email: String, _ base: String) -> Match {
        let emailParts = split(email, at: "@")
        let baseParts = split(base, at: "@")
        guard emailParts.count == 2, baseParts.count <= 2 else { return .unknown }
        let allowsEveryUser = baseParts.count == 1 || baseParts[0].isEmpty
        guard allowsEveryUser || baseParts[0] == emailParts[0] else { return .outside }
        return match(host: emailParts[1], baseParts[baseParts.count - 1])
    }

    /// Compares the host in a URI of the form `scheme://user@host:port/path?query#fragment`.
    private static func match(uri: String, _ base: String) -> Match {
        let parts = split(uri, at: "/")
        let hasAuthority = parts.count > 2 && parts[0].last == UInt8(ascii: ":") && parts[1].isEmpty
        guard hasAuthority else { return .unknown }
        let authority = parts[2].prefix { !"?#".utf8.contains($0) }
        let hostStart = authority.lastIndex(of: UInt8(ascii: "@")).map { $0 + 1 } ?? authority.startIndex
        let host = authority[hostStart...].prefix { $0 != UInt8(ascii: ":") }
        let isPercentEncoded = host.contains(UInt8(ascii: "%"))
        return isPercentEncoded ? .unknown : match(host: host, Array(base.utf8)[...])
    }

    /// Unlike a DNS constraint, one on an email address or a URI includes subdomains only if it starts with a dot.
    private static func match(host: ArraySlice<UInt8>, _ base: ArraySlice<UInt8>) -> Match {
        guard !host.isEmpty else { return .unknown }
        let isDomain = base.first == UInt8(ascii: ".")
        return Match(
            isDomain ? DNSConstraints.domain(base, contains: host) : host.lowercasedASCII == base.lowercasedASCII)
    }

    private static func split(_ text: String, at separator: Unicode.Scalar) -> [ArraySlice<UInt8>] {
        Array(text.utf8).split(separator: UInt8(ascii: separator), omittingEmptySubsequences: false)
    }
}

extension Certificate {
    /// swift-certificates has rejected any chain in which these constraints are damaged.
    var dnsConstraints: DNSConstraints {
        guard let all = try? extensions.nameConstraints else { return DNSConstraints() }
        return DNSConstraints(
            permitted: all.permittedDNSDomains.map { Array($0.utf8) },
            excluded: all.excludedDNSDomains.map { Array($0.utf8) })
    }
}
#endif
