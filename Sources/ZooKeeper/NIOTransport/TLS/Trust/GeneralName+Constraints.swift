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
        case (.ipAddress(let name), .ipAddress(let base)):
            let address = name.bytes
            let network = base.bytes
            guard [4, 16].contains(address.count), [8, 32].contains(network.count) else { return .unknown }
            let differences = zip(zip(address, network).map(^), network.dropFirst(address.count)).map(&)
            return Match(network.count == 2 * address.count && differences.allSatisfy { $0 == 0 })
        case (.rfc822Name(let name), .rfc822Name(let base)):
            let name = Self.split(name, at: "@")
            let base = Self.split(base, at: "@")
            guard name.count == 2, base.count <= 2 else { return .unknown }
            guard base.count == 1 || base[0].isEmpty || base[0] == name[0] else { return .outside }
            return Self.match(host: name[1], base[base.count - 1])
        case (.uniformResourceIdentifier(let name), .uniformResourceIdentifier(let base)):
            let parts = Self.split(name, at: "/")
            guard parts.count > 2, parts[0].last == UInt8(ascii: ":"), parts[1].isEmpty else { return .unknown }
            let authority = parts[2].prefix { !"?#".utf8.contains($0) }
            let start = authority.lastIndex(of: UInt8(ascii: "@")).map { $0 + 1 } ?? authority.startIndex
            let host = authority[start...].prefix { $0 != UInt8(ascii: ":") }
            return host.contains(UInt8(ascii: "%")) ? .unknown : Self.match(host: host, Array(base.utf8)[...])
        case (.otherName(let name), .otherName(let base)): return name.typeID == base.typeID ? .unknown : nil
        // An internationalized email address; see RFC 8398.
        case (.otherName(let name), .rfc822Name): return name.typeID == "1.3.6.1.5.5.7.8.9" ? .unknown : nil
        default: return nil
        }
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
