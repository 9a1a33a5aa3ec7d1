#if NIOTransport
import NIOSSL
import X509

extension TLSConfiguration {
    /// Sets the client's certificate and key, and returns the certificate if it can be decoded.
    ///
    /// - Parameter authorities: Returns the certificates among which to look for missing issuers.
    mutating func present(
        _ file: CertificateFile, keyFile: CertificateFile, password: String, openSSL: OpenSSLVerifier?,
        authorities: () -> TrustStore?
    ) throws(ConnectionFailure) -> Certificate? {
        /// Reads the file, and if that fails for a PKCS #12 store, reads OpenSSL's conversion of it to PEM.
        /// swift-nio-ssl cannot safely decrypt every older store, such as one whose password is absent or not ASCII.
        func decode<Value>(_ file: CertificateFile, _ read: (CertificateFile) throws(ConnectionFailure) -> Value)
            throws(ConnectionFailure) -> Value
        {
            do {
                return try read(file)
            } catch {
                guard let text = openSSL?.convertPKCS12(file, password: password) else { throw error }
                return try read(file.converted(to: text))
            }
        }
        var chain = try decode(file) { file throws(ConnectionFailure) in try file.certificates(password: password) }
        privateKey = .privateKey(
            try decode(keyFile) { file throws(ConnectionFailure) in try file.privateKey(password: password) })
        // The certificates of a store have no order, so move the client's own one to the front.
        if chain.count > 1, PKCS12Store.structure(of: file) != nil, let index = chain.firstIndex(where: matchesKey) {
            let match = chain.remove(at: index)
            chain.insert(match, at: 0)
        }
        let own = try Self.decodeUnlessWeak(chain.first, in: file)
        // Without a chain in the file, look for the issuers among the authorities, as OpenSSL does.
        if chain.count == 1, let own { Self.appendIssuers(of: own, from: authorities(), to: &chain) }
        guard setChain(chain) else { throw file.failure("a certificate in it is damaged or incomplete") }
        return own
    }

    /// Throws if the client's certificate has a weak RSA key, or has a weak signature and is not self-issued. Returns
    /// `nil` if it cannot be decoded for another reason, because BoringSSL may still be able to present it.
    private static func decodeUnlessWeak(_ encoded: EncodedCertificate?, in file: CertificateFile)
        throws(ConnectionFailure) -> Certificate?
    {
        let certificate: Certificate?
        do {
            certificate = try encoded?.decoded()
        } catch {
            guard error.explanation == ConnectionFailure.weakRSAKey.explanation else { return nil }
            throw file.failure("its key is too weak; reissue it with an EC key, or an RSA key of at least 2048 bits")
        }
        if let certificate, certificate.hasWeakSignature, !certificate.isSelfIssued {
            throw file.failure("it is signed with a weak hash such as SHA-1; reissue it with SHA-256")
        }
        return certificate
    }

    /// Appends the currently valid issuers of `own` up to a root, as far as `store` has them.
    private static func appendIssuers(
        of own: Certificate, from store: TrustStore?, to chain: inout [EncodedCertificate]
    ) {
        // Authorities that have signed each other would otherwise make the chain endless.
        let maximumLength = 16
        var last: Certificate? = own
        while let issued = last, !issued.isSelfIssued, chain.count < maximumLength {
            let issuer = store?[issued.issuer].first { entry in
                guard let candidate = try? entry.decoded() else { return false }
                return issued.identifies(issuer: candidate) && candidate.validityFailure == nil
            }
            guard let issuer else { break }
            chain.append(issuer)
            last = try? issuer.decoded()
        }
    }

    private mutating func setChain(_ chain: [EncodedCertificate]) -> Bool {
        certificateChain = chain.compactMap { try? .certificate(NIOSSLCertificate(bytes: $0.bytes, format: .der)) }
        return certificateChain.count == chain.count
    }

    private func matchesKey(_ certificate: EncodedCertificate) -> Bool {
        var trial = self
        return trial.setChain([certificate]) && (try? NIOSSLContext(configuration: trial)) != nil
    }
}
#endif
