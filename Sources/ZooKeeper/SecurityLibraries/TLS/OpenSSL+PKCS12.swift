#if canImport(Glibc)
internal import CZooKeeperSupport
import _ZooKeeperMutex

extension OpenSSL {
    /// The address of the context that `makeLegacyContext()` has created, because a pointer is not `Sendable`.
    private static let legacyContextAddress = Locked<Int?>(nil)

    /// Returns the contents of a PKCS #12 store as PEM, or `nil` if the file has another format.
    func convertPKCS12(_ file: CertificateFile, password: String) throws(ConnectionFailure) -> [UInt8]? {
        guard let store = reading(file.bytes, { self.d2i_PKCS12_bio($0, nil) }) else { return nil }
        defer { self.PKCS12_free(store) }
        // The store may have no password although one is configured.
        if let text = decrypt(store, password: password) ?? decrypt(store, password: "") { return text }
        let nullTerminated: Int32 = -1
        let candidates: [String] = [password, ""]
        let verified = candidates.first { self.PKCS12_verify_mac(store, $0, nullTerminated) == 1 }
        guard let verified else {
            throw file.failure(
                "it is a PKCS #12 store, which needs the correct password and, if it is encrypted, a MAC")
        }
        // The configured or the empty password is correct, so try the older algorithms. They are enabled only for the
        // current thread, so connections never use them.
        let previous = self.OSSL_LIB_CTX_set0_default?(makeLegacyContext())
        defer { _ = self.OSSL_LIB_CTX_set0_default?(previous) }
        self.ERR_clear_error()
        if let text = decrypt(store, password: verified) { return text }
        throw file.failure(
            "OpenSSL cannot decrypt this PKCS #12 store (\(takeFailure().reason)); export it again with AES, "
                + "and with one password for the store and its key")
    }

    private func decrypt(_ store: OpaquePointer, password: String) -> [UInt8]? {
        var key: OpaquePointer? = nil
        var own: OpaquePointer? = nil
        var others: UnsafeMutableRawPointer? = nil
        guard self.PKCS12_parse(store, password, &key, &own, &others) == 1 else { return nil }
        let text = self.BIO_new(self.BIO_s_mem())
        let certificates = [own].compactMap { $0 } + elements(of: others)
        if let key { _ = self.PEM_write_bio_PrivateKey(text, key, nil, nil, 0, nil, nil) }
        for certificate in certificates {
            _ = self.PEM_write_bio_X509(text, certificate)
            self.X509_free(certificate)
        }
        self.EVP_PKEY_free(key)
        self.OPENSSL_sk_free(others)
        defer { _ = self.BIO_free(text) }
        return drain(text)
    }

    /// Returns a library context that also has the algorithms with which Java encrypted PKCS #12 stores until 2021. It
    /// is created on first use and never freed. OpenSSL 1.1 has no library contexts, so the result is then `nil`.
    private func makeLegacyContext() -> UnsafeMutableRawPointer? {
        let address = Self.legacyContextAddress.withLock { address in
            if address == nil, let context = self.OSSL_LIB_CTX_new?() {
                for provider in ["default", "legacy"] { _ = self.OSSL_PROVIDER_load?(context, provider) }
                address = Int(bitPattern: context)
            }
            return address
        }
        return address.flatMap(UnsafeMutableRawPointer.init(bitPattern:))
    }
}
#endif
