#if NIOTransport
import NIOSSL
import SwiftASN1

/// Decodes PEM, DER and PKCS #12 files with swift-nio-ssl.
extension CertificateFile {
    private var isPEM: Bool { contains(Array("-----BEGIN ".utf8)) }

    /// A store starts with its version, which is 3, and its contents, whose type is "data".
    private var isPKCS12: Bool {
        !isPEM && bytes.prefix(32).contains([2, 1, 3]) && bytes.prefix(32).contains(Self.pkcs + [7, 1])
    }

    /// The start of the encoded object identifiers of the PKCS standards, 1.2.840.113549.1.
    private static let pkcs: [UInt8] = [0x2A, 0x86, 0x48, 0x86, 0xF7, 0x0D, 1]

    private func contains(_ sequence: [UInt8]) -> Bool { bytes.contains(sequence) }

    /// Returns the certificates in the order of the file. In a PKCS #12 store, the key's certificate comes first.
    func certificates(password: String) throws(ConnectionFailure) -> [NIOSSLCertificate] {
        try rejectJavaKeyStore()
        if isPKCS12 { return try store(password: password).certificateChain }
        if contains(Array("CERTIFICATE-----".utf8)) {
            guard let certificates = try? NIOSSLCertificate.fromPEMBytes(bytes) else {
                throw failure("a certificate in it is damaged or incomplete")
            }
            return certificates
        }
        guard !bytes.isEmpty, let certificate = try? NIOSSLCertificate(bytes: bytes, format: .der) else {
            throw failure("it contains no certificate in PEM, DER or PKCS #12 format")
        }
        return [certificate]
    }

    func privateKey(password: String) throws(ConnectionFailure) -> NIOSSLPrivateKey {
        try rejectJavaKeyStore()
        if isPKCS12 { return try store(password: password).privateKey }
        let isCertificate = !bytes.isEmpty && (try? NIOSSLCertificate(bytes: bytes, format: .der)) != nil
        guard isPEM ? contains(Array("PRIVATE KEY-----".utf8)) : !bytes.isEmpty && !isCertificate else {
            throw failure("it contains no private key; set the key file to the file that does")
        }
        if !isPEM, let key = try? NIOSSLPrivateKey(bytes: bytes, format: .der) { return key }
        // swift-nio-ssl traps on any other password.
        guard password.utf8.allSatisfy({ $0 < 0x80 }) else {
            throw failure(
                "the SwiftNIO transport supports only an ASCII password for this format; change the password, or "
                    + "convert the key and its certificate to PKCS #12")
        }
        // swift-nio-ssl decrypts only PEM.
        let text = isPEM ? bytes : Array(PEMDocument(type: "ENCRYPTED PRIVATE KEY", derBytes: bytes).pemString.utf8)
        if let key = try? NIOSSLPrivateKey(bytes: text, format: .pem, passphraseCallback: { $0(password.utf8) }) {
            return key
        }
        throw failure(
            isPEM && !contains(Array("ENCRYPTED".utf8))
                ? "its private key is damaged or of an unsupported type"
                : "the key must be in PEM, DER or PKCS #12 format, and an encrypted key needs the correct password")
    }

    private func store(password: String) throws(ConnectionFailure) -> NIOSSLPKCS12Bundle {
        // swift-nio-ssl aborts the process unless a store has a key and a certificate that matches it. The certificates
        // are usually encrypted, but the tools that write stores give a key a "local key ID" only if it has one.
        let hasKey = contains(Self.pkcs + [12, 10, 1, 1]) || contains(Self.pkcs + [12, 10, 1, 2])
        let (hasLocalKeyID, hasSecret) = (contains(Self.pkcs + [9, 21]), contains(Self.pkcs + [12, 10, 1, 5]))
        guard hasKey, hasLocalKeyID, !hasSecret else {
            throw failure(
                "the SwiftNIO transport reads a PKCS #12 store only if it holds just a key and its certificates; convert "
                    + "this one to PEM with: openssl pkcs12 -in STORE -out FILE.pem")
        }
        for password in [password, ""] {
            if let store = try? NIOSSLPKCS12Bundle(buffer: bytes, passphrase: password.utf8) { return store }
        }
        throw failure("it is a PKCS #12 store, which needs the correct password, a MAC, and exactly one key")
    }
}
#endif
