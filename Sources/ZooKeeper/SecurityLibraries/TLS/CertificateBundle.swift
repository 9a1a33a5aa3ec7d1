#if canImport(Glibc)
internal import CZooKeeperSupport

/// The certificates and the private key in a PEM, DER or PKCS #12 file.
///
/// `@unchecked Sendable`: nothing changes after initialization, and OpenSSL counts references atomically.
final class CertificateBundle: @unchecked Sendable {
    struct Contents: OptionSet {
        let rawValue: Int
        static let certificates = Contents(rawValue: 1)
        static let key = Contents(rawValue: 2)
    }

    /// In the order of the file. In a PKCS #12 store, the key's certificate comes first.
    private(set) var certificates: [OpaquePointer] = []
    private(set) var key: OpaquePointer?
    private let library: OpenSSL

    /// - Throws: A failure unless the file has all of `contents`.
    init(_ file: CertificateFile, contents: Contents, password: String, library: OpenSSL) throws(ConnectionFailure) {
        self.library = library
        try file.rejectJavaKeyStore()
        library.ERR_clear_error()
        defer { library.ERR_clear_error() }
        var bytes = try library.convertPKCS12(file, password: password) ?? file.bytes
        let isPEM = bytes.contains(Array("-----BEGIN ".utf8))
        // OpenSSL 3 skips byte order marks itself.
        if isPEM, library.isVersion1 { bytes.replace([0xEF, 0xBB, 0xBF], with: []) }
        if contents.contains(.certificates) { try readCertificates(bytes, isPEM: isPEM, of: file) }
        if contents.contains(.key) { try readKey(bytes, isPEM: isPEM, password: password, of: file) }
    }

    deinit {
        for certificate in certificates { library.X509_free(certificate) }
        library.EVP_PKEY_free(key)
    }

    private func readCertificates(_ bytes: [UInt8], isPEM: Bool, of file: CertificateFile) throws(ConnectionFailure) {
        library.ERR_clear_error()
        library.reading(bytes) { source in
            // Always supply a password, even an empty one, or OpenSSL could prompt for it on the terminal.
            while let certificate = isPEM
                ? library.PEM_read_bio_X509_AUX(source, nil, nil, "") : library.d2i_X509_bio(source, nil)
            {
                certificates.append(certificate)
            }
        }
        let failure = library.takeFailure()
        let noFurtherBlock = 108
        if isPEM, failure.number != noFurtherBlock {
            throw file.failure("a certificate in it is damaged or incomplete (\(failure.reason))")
        }
        if certificates.isEmpty { throw file.failure("it contains no certificate in PEM, DER or PKCS #12 format") }
    }

    private func readKey(_ bytes: [UInt8], isPEM: Bool, password: String, of file: CertificateFile)
        throws(ConnectionFailure)
    {
        if isPEM {
            key = library.reading(bytes) { library.PEM_read_bio_PrivateKey($0, nil, nil, password) }
        } else {
            // In DER, a plain key and an encrypted one need different functions.
            key =
                library.reading(bytes) { library.d2i_PrivateKey_bio($0, nil) }
                ?? library.reading(bytes) { library.d2i_PKCS8PrivateKey_bio($0, nil, nil, password) }
        }
        guard key == nil else { return }
        // DER has no labels, so only a certificate shows that the file is something other than a key.
        let lacksKey = isPEM ? !bytes.contains(Array("PRIVATE KEY-----".utf8)) : !certificates.isEmpty
        if lacksKey { throw file.failure("it contains no private key; set the key file to the file that does") }
        let isUnencryptedPEM = isPEM && !bytes.contains(Array("ENCRYPTED".utf8))
        if isUnencryptedPEM {
            throw file.failure("its private key is damaged or of an unsupported type (\(library.takeFailure().reason))")
        }
        throw file.failure(
            "the key must be in PEM, DER or PKCS #12 format, and an encrypted key needs the correct password")
    }
}
#endif
