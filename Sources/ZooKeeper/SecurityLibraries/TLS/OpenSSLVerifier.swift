#if canImport(Glibc)
internal import CZooKeeperSupport
import _ZooKeeperMutex

/// Lets OpenSSL decide whether to trust a server whose handshake another library performs.
struct OpenSSLVerifier: Sendable {
    private static let found = Locked<Self?>(nil)

    let library: OpenSSL

    /// Returns `nil` if the system has neither OpenSSL 3 nor 1.1, or has configured it so that it cannot work.
    ///
    /// - Throws: An error if the process has run out of file descriptors, which says nothing about the system.
    static func installed() throws(ZooKeeperError) -> Self? {
        try found.withLock { found throws(ZooKeeperError) in
            for isVersion1 in [false, true] where found == nil {
                do throws(ZooKeeperError) {
                    let library = isVersion1 ? try OpenSSL.version1() : try OpenSSL.shared()
                    if library.isUsable { found = Self(library: library) }
                } catch {
                    if error.code != .libraryMissing { throw error }
                }
            }
            return found
        }
    }

    var version: String { library.version }

    /// Returns a check that trusts every certificate in an authority file.
    func makeCheck(trusting file: CertificateFile, _ settings: TLS) throws(ConnectionFailure) -> ChainCheck {
        try makeCheck(.listed(file, password: settings.authorityPassword), settings)
    }

    /// Returns a check that trusts the roots in the system's trust store.
    func makeCheck(systemFile: CertificateFile?, directories: [String], _ settings: TLS) throws(ConnectionFailure)
        -> ChainCheck
    {
        try makeCheck(.system(systemFile, directories: directories), settings)
    }

    /// Returns the contents of a PKCS #12 store as PEM, or `nil` if OpenSSL cannot decrypt it.
    func convertPKCS12(_ file: CertificateFile, password: String) -> [UInt8]? {
        defer { library.ERR_clear_error() }
        return try? library.convertPKCS12(file, password: password)
    }

    private func makeCheck(_ authorities: TrustContext.Authorities, _ settings: TLS) throws(ConnectionFailure)
        -> ChainCheck
    {
        let context = try TrustContext(authorities, library: library)
        return { encodings, host throws(ConnectionFailure) in try verify(encodings, host, context, settings) }
    }

    /// Returns only if the server that has sent these certificates is trusted. It sets up the verification as OpenSSL
    /// does for its own handshakes.
    private func verify(_ encodings: [[UInt8]], _ host: TLSHostName, _ context: TrustContext, _ settings: TLS)
        throws(ConnectionFailure)
    {
        let certificates = encodings.compactMap { library.reading($0) { library.d2i_X509_bio($0, nil) } }
        let sent = library.OPENSSL_sk_new_null()
        let verification = library.X509_STORE_CTX_new()
        defer {
            library.X509_STORE_CTX_free(verification)
            library.OPENSSL_sk_free(sent)
            for certificate in certificates { library.X509_free(certificate) }
            library.ERR_clear_error()
            withExtendedLifetime(context) {}
        }
        guard let own = certificates.first, certificates.count == encodings.count else {
            throw .invalidServerCertificate("OpenSSL cannot decode it or one of its issuers")
        }
        func check(_ hasSucceeded: Bool) throws(ConnectionFailure) {
            if hasSucceeded { return }
            throw .tls("cannot verify the server's certificate with OpenSSL (\(library.takeFailure().reason))")
        }
        try check(verification != nil)
        for certificate in certificates { try check(library.OPENSSL_sk_push(sent, certificate) > 0) }
        try check(library.X509_STORE_CTX_init(verification, context.store, own, sent) == 1)
        try check(library.X509_STORE_CTX_set_default(verification, "ssl_server") == 1)
        let parameters = library.X509_STORE_CTX_get0_param(verification)
        try check(library.X509_VERIFY_PARAM_set1(parameters, library.SSL_CTX_get0_param(context.pointer)) == 1)
        // Many builds default to level 1, which allows RSA keys of 1024 bits and, in OpenSSL 1.1, SHA-1.
        library.X509_VERIFY_PARAM_set_auth_level(
            parameters, max(2, library.SSL_CTX_get_security_level(context.pointer)))
        if settings.verifiesHostName {
            guard library.require(host, in: parameters) else { throw TLSHostName.invalid(host.text) }
        }
        guard library.X509_verify_cert(verification) == 1 else {
            let verdict = Int(library.X509_STORE_CTX_get_error(verification))
            throw library.explain(
                verdict: verdict, sent: sent, chain: library.X509_STORE_CTX_get0_chain(verification), host: host,
                settings)
        }
        guard settings.verifiesHostName else { return }
        try library.checkConstraints(of: library.X509_STORE_CTX_get0_chain(verification), on: host)
    }
}
#endif
