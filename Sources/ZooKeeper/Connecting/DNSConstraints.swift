/// The DNS names for which an authority may issue certificates; see RFC 5280, section 4.2.1.10.
///
/// Verifiers compare these constraints only with the names in a certificate. A wildcard can cover an excluded host, and
/// a common name without a dot is not compared at all, so every verifier also checks the host name itself with this type.
struct DNSConstraints {
    var permitted: [[UInt8]] = []
    var excluded: [[UInt8]] = []

    /// Returns whether `name` is `domain` or lies below it. A domain that starts with a dot contains only names below it.
    static func domain(_ domain: some Sequence<UInt8>, contains name: some Sequence<UInt8>) -> Bool {
        func labels(_ text: some Sequence<UInt8>) -> [ArraySlice<UInt8>] {
            let labels = text.lowercasedASCII.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
            return Array(labels.reversed().drop(while: \.isEmpty))
        }
        let (domain, name) = (labels(domain), labels(name))
        guard domain.last?.isEmpty == true else { return name.starts(with: domain) }
        return name.count >= domain.count && name.starts(with: domain.dropLast())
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

extension Sequence<UInt8> {
    var lowercasedASCII: [UInt8] { map { (65...90).contains($0) ? $0 | 0x20 : $0 } }
}
