#if canImport(Glibc)
internal import CZooKeeperSupport

/// The rules that both transports add to OpenSSL's verification of a server.
extension OpenSSL {
    /// The flag that makes every certificate in a store a trust anchor.
    static let allowPartialChain: UInt = 0x8_0000

    /// Makes a verification require a certificate for `host`, and returns `false` if OpenSSL cannot use that name.
    func require(_ host: TLSHostName, in parameters: UnsafeMutableRawPointer?) -> Bool {
        let noPartialWildcards: UInt32 = 4
        self.X509_VERIFY_PARAM_set_hostflags(parameters, noPartialWildcards)
        // Some versions would take a name such as 10.0.0.1.shop.test for an address.
        return HostResolver.isNumeric(host.text)
            ? self.X509_VERIFY_PARAM_set1_ip_asc(parameters, host.text) == 1
            : self.X509_VERIFY_PARAM_set1_host(parameters, host.text, 0) == 1
    }

    /// Throws unless every authority in a verified chain may issue a certificate for `host`. OpenSSL compares name
    /// constraints only with the names in a certificate, where a wildcard, for example, can cover an excluded host.
    func checkConstraints(of chain: UnsafeRawPointer?, on host: TLSHostName) throws(ConnectionFailure) {
        let nameConstraints: Int32 = 666
        for authority in elements(of: chain).dropFirst() {
            // The verification has rejected any certificate whose constraints are damaged or repeated.
            guard let decoded = self.X509_get_ext_d2i(authority, nameConstraints, nil, nil) else { continue }
            defer { self.NAME_CONSTRAINTS_free(decoded) }
            let lists = decoded.load(as: czk_name_constraints.self)
            try DNSConstraints(permitted: domains(in: lists.permitted), excluded: domains(in: lists.excluded))
                .check(host) { text(of: self.X509_get_subject_name(authority)) }
        }
    }

    private func domains(in subtrees: UnsafeRawPointer?) -> [[UInt8]] {
        elements(of: subtrees).compactMap { subtree in
            var type: Int32 = 0
            let value = self.GENERAL_NAME_get0_value(UnsafeRawPointer(subtree).load(as: czk_subtree.self).name, &type)
            let dnsName: Int32 = 2
            guard type == dnsName else { return nil }
            let length = Int(self.ASN1_STRING_length(value))
            return Array(UnsafeBufferPointer(start: self.ASN1_STRING_get0_data(value), count: length))
        }
    }

    /// Returns whether a verification may continue its chain from `certificate` to `issuer`. OpenSSL tries only one
    /// issuer, so this rules out those that are bound to fail.
    func mayLink(_ certificate: OpaquePointer?, to issuer: OpaquePointer?, in verification: UnsafeMutableRawPointer?)
        -> Bool
    {
        // Without key identifiers, only the signature distinguishes authorities that have the same subject.
        func hasSigned(_ issuer: OpaquePointer?) -> Bool {
            (self.X509_check_issued(issuer, certificate) == 0 || self.X509_cmp(issuer, certificate) == 0)
                && self.X509_verify(certificate, self.X509_get0_pubkey(issuer)) == 1
        }
        func isCurrent(_ issuer: OpaquePointer?) -> Bool {
            self.X509_cmp_current_time(self.X509_get0_notBefore(issuer)) < 0
                && self.X509_cmp_current_time(self.X509_get0_notAfter(issuer)) > 0
        }
        // An entry in the error queue would make the handshake fail later.
        _ = self.ERR_set_mark()
        defer { _ = self.ERR_pop_to_mark() }
        // A chain ends at a certificate of the authority file, which therefore needs no issuer.
        guard !isInAuthorityFile(certificate, of: verification), hasSigned(issuer) else { return false }
        if isCurrent(issuer) { return true }
        // An expired or future copy in the store must not hide a current one from the server, unless it is distrusted.
        let sent = elements(of: self.X509_STORE_CTX_get0_untrusted(verification))
        let isFromServer = sent.contains { $0 == issuer }
        if isFromServer { return true }
        let forServers: Int32 = 3
        let rejected: Int32 = 2
        let isDistrusted = self.X509_check_trust(issuer, forServers, 0) == rejected
        // Linking a distrusted issuer makes OpenSSL reject the chain, which the server's copy must not prevent.
        if isDistrusted { return true }
        let serverHasCurrentCopy = sent.contains { isCurrent($0) && hasSigned($0) }
        return !serverHasCurrentCopy
    }

    /// A chain ends at such a certificate, but OpenSSL looks for the server's own one only after all of its issuers.
    private func isInAuthorityFile(_ certificate: OpaquePointer?, of verification: UnsafeMutableRawPointer?) -> Bool {
        let flags = self.X509_VERIFY_PARAM_get_flags(self.X509_STORE_CTX_get0_param(verification))
        // OpenSSL may hold the store's lock, so a lookup would deadlock. The store of an authority file never changes.
        return flags & Self.allowPartialChain != 0
            && elements(of: self.X509_STORE_get0_objects(self.X509_STORE_CTX_get0_store(verification))).contains {
                self.X509_cmp(self.X509_OBJECT_get0_X509(UnsafeRawPointer($0)), certificate) == 0
            }
    }

    // MARK: Messages

    /// The `X509_V_ERR` constants that have an explanation of their own.
    private enum Verdict: Int {
        case issuerNotFound = 2
        case invalidSignature = 7
        case notValidYet = 9
        case expired = 10
        case selfSignedServer = 18
        case selfSignedIssuer = 19
        case issuerNotFoundLocally = 20
        case unverifiableServerSignature = 21
        case hostNameMismatch = 62
        case addressMismatch = 64
        case weakServerKey = 66
        case weakIssuerKey = 67
        case weakHash = 68
    }

    /// - Parameters:
    ///   - verdict: One of the `X509_V_ERR` constants in `<openssl/x509_vfy.h>`.
    ///   - sent: The stack of certificates that the server has sent.
    ///   - chain: The stack that OpenSSL has built from them.
    func explain(verdict: Int, sent: UnsafeRawPointer?, chain: UnsafeRawPointer?, host: TLSHostName, _ settings: TLS)
        -> ConnectionFailure
    {
        let reason = self.X509_verify_cert_error_string(verdict).map { String(cString: $0) } ?? "error \(verdict)"
        let known = Verdict(rawValue: verdict)
        switch known {
        case .issuerNotFound, .issuerNotFoundLocally, .invalidSignature, .unverifiableServerSignature,
            .selfSignedServer, .selfSignedIssuer:
            // A damaged extension also keeps OpenSSL from finding an issuer, and is the more precise explanation.
            let isInvalid: UInt32 = 0x80
            if let damaged = elements(of: sent).first(where: { self.X509_get_extension_flags($0) & isInvalid != 0 }) {
                return .damagedExtension(in: text(of: self.X509_get_subject_name(damaged)))
            }
            return .unknownAuthority(
                reason, issuer: elements(of: chain).last.map { text(of: self.X509_get_issuer_name($0)) },
                isChainComplete: known == .selfSignedServer || known == .selfSignedIssuer, settings)
        case .notValidYet: return .serverCertificateNotValidYet
        case .expired: return .serverCertificateExpired
        case .hostNameMismatch, .addressMismatch: return .serverCertificateDoesNotList(host.text)
        case .weakServerKey, .weakIssuerKey: return .serverCertificateHasWeakKey(reason)
        case .weakHash: return .serverCertificateHasWeakHash
        case nil: return .invalidServerCertificate(reason)
        }
    }

    /// Formats a subject or an issuer as RFC 2253 describes.
    func text(of name: UnsafeRawPointer?) -> String {
        guard let text = self.BIO_new(self.BIO_s_mem()) else { return "" }
        defer { _ = self.BIO_free(text) }
        // `XN_FLAG_RFC2253`, without the escaping of non-ASCII characters.
        _ = self.X509_NAME_print_ex(text, name, 0, 0x111_0313)
        return String(decoding: drain(text), as: UTF8.self).abbreviated(to: ConnectionFailure.maximumNameLength)
    }
}
#endif
