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
        // swift-nio-ssl cannot safely decrypt every older store, such as one whose password is absent or not ASCII.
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
        // The certificates of a store have no order.
        if chain.count > 1, PKCS12Store.structure(of: file) != nil, let index = chain.firstIndex(where: matchesKey) {
            chain.insert(chain.remove(at: index), at: 0)
        }
        var own: Certificate?
        do {
            own = try chain.first?.decoded()
        } catch {
            if error.explanation == ConnectionFailure.weakRSAKey.explanation {
                throw file.failure(
                    "its key is too weak; reissue it with an EC key, or an RSA key of at least 2048 bits")
            }
        }
        if let own, own.hasWeakSignature, !own.isSelfIssued {
            throw file.failure("it is signed with a weak hash such as SHA-1; reissue it with SHA-256")
        }
        // Without a chain in the file, look for the issuers among the authorities, as OpenSSL does.
        var last = chain.count == 1 ? own : nil
        let store = last == nil ? nil : authorities()
        while let issued = last, !issued.isSelfIssued, chain.count < 16 {
            let issuer = store?[issued.issuer].first {
                (try? $0.decoded()).map { issued.identifies(issuer: $0) && $0.validityFailure == nil } == true
            }
            guard let issuer else { break }
            chain.append(issuer)
            last = try? issuer.decoded()
        }
        guard setChain(chain) else { throw file.failure("a certificate in it is damaged or incomplete") }
        return own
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
