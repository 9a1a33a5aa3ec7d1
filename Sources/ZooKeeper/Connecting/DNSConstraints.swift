/// The DNS names for which an authority may issue certificates; see RFC 5280, section 4.2.1.10.
///
/// Verifiers compare these constraints only with the names in a certificate. A wildcard can cover an excluded host, and
/// a common name without a dot is not compared at all, so every verifier also checks the host name itself with this type.
struct DNSConstraints {
    var permitted: [[UInt8]] = []
    var excluded: [[UInt8]] = []

    /// Returns whether `name` is `domain` or lies below it. A domain that starts with a dot contains only names below it.
    static func domain(
        _ domain: some BidirectionalCollection<UInt8>, contains name: some BidirectionalCollection<UInt8>
    ) -> Bool {
        let dot = UInt8(ascii: ".")
        let domainStartsAtLabel = domain.isEmpty || domain.first == dot
        if !domainStartsAtLabel, let preceding = name.dropLast(domain.count).last, preceding != dot { return false }
        return name.reversed().starts(with: domain.reversed()) { $0.lowercasedASCII == $1.lowercasedASCII }
    }

    /// - Parameter authority: Returns the subject of the certificate that has these constraints.
    func check(_ host: TLSHostName, authority: () -> String) throws(ConnectionFailure) {
        func containsHost(_ domain: [UInt8]) -> Bool { Self.domain(domain, contains: host.text.utf8) }
        guard !HostResolver.isNumeric(host.text) else { return }
        guard permitted.isEmpty || permitted.contains(where: containsHost), !excluded.contains(where: containsHost)
        else {
            throw .tls(
                "the server's certificate is not valid for the host name '\(host.text)', which the name constraints of "
                    + "'\(authority())' do not allow: connect with a name that they allow, or use another authority")
        }
    }
}

extension UInt8 {
    fileprivate var lowercasedASCII: UInt8 { self >= 65 && self <= 90 ? self | 0x20 : self }
}

extension Sequence<UInt8> {
    var lowercasedASCII: [UInt8] { map(\.lowercasedASCII) }
}
