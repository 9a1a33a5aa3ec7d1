#if canImport(Glibc)
internal import CZooKeeperSupport
import Locking

/// The certificates and the private key in a PEM, DER or PKCS #12 file.
///
/// `@unchecked Sendable`: nothing changes after initialization, and OpenSSL counts references atomically.
final class CertificateBundle: @unchecked Sendable {
    struct Contents: OptionSet {
        let rawValue: Int
        static let certificates = Contents(rawValue: 1)
        static let key = Contents(rawValue: 2)
    }

    /// A library context that also has the algorithms with which Java encrypted PKCS #12 stores until 2021. It is
    /// created on first use and never freed. Its address is stored, because a pointer is not `Sendable`.
    private static let legacyContext = Locked<Int?>(nil)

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
        let bytes = try convertPKCS12(file, password: password) ?? file.bytes
        let isPEM = bytes.contains(Array("-----BEGIN ".utf8))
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
        let (failure, noFurtherBlock) = (library.takeFailure(), 108)
        if isPEM, failure.number != noFurtherBlock {
            throw file.failure("a certificate in it is damaged or incomplete (\(failure.reason))")
        }
        if certificates.isEmpty { throw file.failure("it contains no certificate in PEM, DER or PKCS #12 format") }
    }

    private func readKey(_ bytes: [UInt8], isPEM: Bool, password: String, of file: CertificateFile)
        throws(ConnectionFailure)
    {
        key =
            isPEM
            ? library.reading(bytes) { library.PEM_read_bio_PrivateKey($0, nil, nil, password) }
            : library.reading(bytes) { library.d2i_PrivateKey_bio($0, nil) }
                ?? library.reading(bytes) { library.d2i_PKCS8PrivateKey_bio($0, nil, nil, password) }
        guard key == nil else { return }
        if isPEM ? !bytes.contains(Array("PRIVATE KEY-----".utf8)) : !certificates.isEmpty {
            throw file.failure("it contains no private key; set the key file to the file that does")
        }
        throw file.failure(
            isPEM && !bytes.contains(Array("ENCRYPTED".utf8))
                ? "its private key is damaged or of an unsupported type (\(library.takeFailure().reason))"
                : "the key must be in PEM, DER or PKCS #12 format, and an encrypted key needs the correct password")
    }

    // MARK: PKCS #12

    /// Returns the contents of a PKCS #12 store as PEM, or `nil` if the file has another format.
    private func convertPKCS12(_ file: CertificateFile, password: String) throws(ConnectionFailure) -> [UInt8]? {
        guard let store = library.reading(file.bytes, { library.d2i_PKCS12_bio($0, nil) }) else { return nil }
        defer { library.PKCS12_free(store) }
        if let text = decrypt(store, password: password) ?? decrypt(store, password: "") { return text }
        guard library.PKCS12_verify_mac(store, password, -1) == 1 else {
            throw file.failure(
                "it is a PKCS #12 store, which needs the correct password and, if it is encrypted, a MAC")
        }
        // This applies only to the current thread, so connections never use the older algorithms.
        let previous = library.OSSL_LIB_CTX_set0_default(makeLegacyContext())
        defer { _ = library.OSSL_LIB_CTX_set0_default(previous) }
        library.ERR_clear_error()
        if let text = decrypt(store, password: password) { return text }
        throw file.failure(
            "OpenSSL cannot decrypt this PKCS #12 store (\(library.takeFailure().reason)); export it again with AES, "
                + "and with one password for the store and its key")
    }

    private func decrypt(_ store: OpaquePointer, password: String) -> [UInt8]? {
        var (key, own, others): (OpaquePointer?, OpaquePointer?, UnsafeMutableRawPointer?) = (nil, nil, nil)
        guard library.PKCS12_parse(store, password, &key, &own, &others) == 1 else { return nil }
        let text = library.BIO_new(library.BIO_s_mem())
        let certificates = [own].compactMap { $0 } + library.certificates(in: others)
        if let key { _ = library.PEM_write_bio_PrivateKey(text, key, nil, nil, 0, nil, nil) }
        for certificate in certificates {
            _ = library.PEM_write_bio_X509(text, certificate)
            library.X509_free(certificate)
        }
        library.EVP_PKEY_free(key)
        library.OPENSSL_sk_free(others)
        defer { _ = library.BIO_free(text) }
        return library.drain(text)
    }

    private func makeLegacyContext() -> UnsafeMutableRawPointer? {
        let address = Self.legacyContext.withLock { [library] address in
            if address == nil, let context = library.OSSL_LIB_CTX_new() {
                for provider in ["default", "legacy"] { _ = library.OSSL_PROVIDER_load(context, provider) }
                address = Int(bitPattern: context)
            }
            return address
        }
        return address.flatMap(UnsafeMutableRawPointer.init(bitPattern:))
    }
}
#endif
