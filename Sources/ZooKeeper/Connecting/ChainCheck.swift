/// Throws unless a server that has sent these certificates is trusted. Its own certificate comes first. A call can block.
typealias ChainCheck = @Sendable (_ encodings: [[UInt8]], TLSHostName) throws(ConnectionFailure) -> Void

#if PORTABLE || !canImport(Glibc)
/// Stands in for the verifier in builds that cannot load OpenSSL.
enum OpenSSLVerifier: Sendable {
    static func installed() throws(ZooKeeperError) -> Self? { nil }

    var version: String { switch self {} }

    func makeCheck(trusting: CertificateFile, _: TLS) throws(ConnectionFailure) -> ChainCheck { switch self {} }

    func makeCheck(systemFile: CertificateFile?, directories: [String], _: TLS) throws(ConnectionFailure) -> ChainCheck
    {
        switch self {}
    }

    func convertPKCS12(_: CertificateFile, password: String) -> [UInt8]? { switch self {} }
}
#endif
