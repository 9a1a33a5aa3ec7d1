#if NIOTransport
import Locking
import NIOCore
import NIOSSL
import X509

/// Prepares TLS connections with one client's settings. It reads the files for each connection, and decodes them again
/// only if they have changed.
struct NIOTLSConnector: Sendable {
    /// The decoded files.
    final class Context: Sendable {
        let settings: TLS
        let context: NIOSSLContext
        /// `nil` if the operating system verifies the server's chain.
        let store: TrustStore?
        let clientCertificate: Certificate?

        fileprivate init(_ source: Source) throws(ConnectionFailure) {
            settings = source.settings
            var configuration = TLSConfiguration.makeClientConfiguration()
            configuration.minimumTLSVersion = .tlsv12
            // `NIOTLSHandshake` verifies the host name.
            configuration.certificateVerification = .noHostnameVerification
            // A connection is closed by shutting its socket down, so no response to the closing alert can arrive.
            configuration.shutdownTimeout = .zero
            // BoringSSL's default list lacks P-521 and Ed25519, and includes SHA-1.
            configuration.verifySignatureAlgorithms = [
                .ecdsaSecp256R1Sha256, .ecdsaSecp384R1Sha384, .ecdsaSecp521R1Sha512, .ed25519, .rsaPssRsaeSha256,
                .rsaPssRsaeSha384, .rsaPssRsaeSha512, .rsaPkcs1Sha256, .rsaPkcs1Sha384, .rsaPkcs1Sha512,
            ]
            // In TLS 1.2, this list also limits the curve of the server's certificate.
            configuration.curves = [.x25519_MLKEM768, .x25519, .secp256r1, .secp384r1, .secp521r1]
            let listed = try source.authorities?.certificates(password: settings.authorityPassword)
            store = (listed ?? source.system?.certificates()).map { TrustStore($0, trustsIntermediates: listed != nil) }
            if store != nil { configuration.trustRoots = .certificates([]) }
            if let file = source.certificate, let key = source.key {
                clientCertificate = try configuration.present(
                    file, keyFile: key, password: settings.keyPassword, completingChainFrom: store)
            } else {
                clientCertificate = nil
            }
            do {
                context = try NIOSSLContext(configuration: configuration)
            } catch NIOSSLError.failedToLoadPrivateKey {
                let keyFile = settings.keyFile.isEmpty ? settings.certificateFile : settings.keyFile
                throw .tls("the key in \(keyFile) does not match the certificate in \(settings.certificateFile)")
            } catch NIOSSLError.failedToLoadCertificate {
                throw .tls(
                    "the SwiftNIO transport does not support the key of the certificate in \(settings.certificateFile); "
                        + ConnectionFailure.supportedKeys)
            } catch {
                throw .tls("cannot set up \(settings) (\(NIOTLSHandshake.reason(for: error))): check these files")
            }
        }
    }

    /// What one connection needs.
    struct Client: Sendable {
        var context: Context
        var host: TLSHostName
    }

    /// Everything that a context is made from.
    fileprivate struct Source: Equatable, Sendable {
        var settings: TLS
        var authorities: CertificateFile?
        var system: SystemAuthorities?
        var certificate: CertificateFile?
        var key: CertificateFile?
    }

    /// Decoding a large trust store or an encrypted key is slow, so all clients of the process share the
    /// contexts. The most recently used one comes last.
    private static let contexts = Locked<[(source: Source, context: Context)]>([])
    private static let maximumContexts = 16

    let settings: TLS

    init(_ settings: TLS) { self.settings = settings }

    /// Reads the files, which can block.
    func makeClient(host: String) throws(ConnectionFailure) -> Client {
        let (host, source) = (try TLSHostName(host), try readFiles())
        // Hold the lock while decoding, so that concurrent handshakes wait for one result.
        let context = try Self.contexts.withLock { contexts throws(ConnectionFailure) in
            let known = contexts.first { $0.source == source }?.context
            let context = if let known { known } else { try Context(source) }
            contexts = contexts.filter { $0.source.settings != source.settings }.suffix(Self.maximumContexts - 1)
            contexts.append((source, context))
            return context
        }
        return Client(context: context, host: host)
    }

    /// Makes the next connection load the system's trust store again, because a file in its directories may have changed.
    static func discard(_ context: Context) {
        // The event loop must not wait while another context is decoded. The next failure tries again.
        contexts.withLockIfAvailable { $0.removeAll { $0.context === context && $0.source.system != nil } }
    }

    private func readFiles() throws(ConnectionFailure) -> Source {
        var source = Source(settings: settings)
        if settings.authorityFile.isEmpty {
            source.system = SystemAuthorities()
        } else {
            source.authorities = try CertificateFile(settings.authorityFile, role: "authority file")
        }
        guard !settings.certificateFile.isEmpty else { return source }
        source.certificate = try CertificateFile(settings.certificateFile, role: "certificate file")
        let isCombined = settings.keyFile.isEmpty || settings.keyFile == settings.certificateFile
        source.key = isCombined ? source.certificate : try CertificateFile(settings.keyFile, role: "key file")
        return source
    }
}
#endif
