#if NIOTransport
import NIOCore
import NIOSSL
import X509
import _ZooKeeperMutex

/// Prepares TLS connections with one client's settings. It reads the files for each connection, and decodes them again
/// only if they have changed.
struct NIOTLSConnector: Sendable {
    /// What decides whether to trust a server.
    enum Trust: Sendable {
        case openSSL(ChainCheck)
        /// ``ServerVerifier``, on systems without OpenSSL.
        case swift(TrustStore)
        /// macOS verifies the chain, if the client uses its trust store.
        case operatingSystem
    }

    /// The decoded files.
    final class Context: Sendable {
        let settings: TLS
        let context: NIOSSLContext
        let trust: Trust
        let clientCertificate: Certificate?

        fileprivate init(_ source: Source, openSSL: OpenSSLVerifier?) throws(ConnectionFailure) {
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
            // BoringSSL enables these only by name. ZooKeeper offers them by default, so a server may allow no others.
            configuration.cipherSuites += ":ECDHE-ECDSA-AES128-SHA256:ECDHE-RSA-AES128-SHA256"
            trust = try source.makeTrust(openSSL)
            // Unless the operating system verifies the chain, `trust` has the authorities, so swift-nio-ssl needs none.
            // `source.system` has the system's authority files, and is `nil` where they are not read, as on macOS.
            let reliesOnOperatingSystem = source.authorities == nil && source.system == nil
            if !reliesOnOperatingSystem { configuration.trustRoots = .certificates([]) }
            if let file = source.certificate, let key = source.key {
                // The closure supplies the authorities from which a missing chain is completed. Without them, the
                // certificate is presented alone.
                clientCertificate = try configuration.present(
                    file, keyFile: key, password: settings.keyPassword, openSSL: openSSL
                ) { [trust] in
                    if case .swift(let store) = trust { store } else { try? source.makeStore() }
                }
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
        var openSSLVersion: String?

        func makeTrust(_ openSSL: OpenSSLVerifier?) throws(ConnectionFailure) -> Trust {
            guard let openSSL else { return try makeStore().map(Trust.swift) ?? .operatingSystem }
            guard let authorities else {
                return .openSSL(
                    try openSSL.makeCheck(systemFile: system?.file, directories: system?.directories ?? [], settings))
            }
            do {
                return .openSSL(try openSSL.makeCheck(trusting: authorities, settings))
            } catch {
                // Without its legacy provider, OpenSSL cannot decrypt the stores of older Java versions.
                guard let store = try PKCS12Store(authorities, password: settings.authorityPassword) else {
                    throw error
                }
                let decrypted = authorities.converted(to: Array(store.certificates.joined()))
                return .openSSL(try openSSL.makeCheck(trusting: decrypted, settings))
            }
        }

        func makeStore() throws(ConnectionFailure) -> TrustStore? {
            let listed = try authorities?.certificates(password: settings.authorityPassword)
            return (listed ?? system?.certificates()).map { TrustStore($0, trustsIntermediates: listed != nil) }
        }
    }

    /// Decoding a large trust store or an encrypted key is slow, so all clients of the process share the
    /// contexts. The most recently used one comes last.
    private static let contexts = Locked<[(source: Source, context: Context)]>([])
    private static let maximumContexts = 16

    let settings: TLS
    /// `nil` if the system has no OpenSSL.
    let openSSL: OpenSSLVerifier?

    /// Reads the files, which can block.
    func makeClient(host: String) throws(ConnectionFailure) -> Client {
        let host = try TLSHostName(host)
        let source = try readFiles()
        // Hold the lock while decoding, so that concurrent handshakes wait for one result.
        let context = try Self.contexts.withLock { contexts throws(ConnectionFailure) in
            let known = contexts.first { $0.source == source }?.context
            let context = if let known { known } else { try Context(source, openSSL: openSSL) }
            // Keep one context for each of the most recently used settings, with the latest at the end.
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
        var source = Source(settings: settings, openSSLVersion: openSSL?.version)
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

extension NIOTLSConnector {
    /// Loads OpenSSL if the system has it.
    init(_ settings: TLS) throws(ZooKeeperError) { self.init(settings: settings, openSSL: try .installed()) }

    /// Describes what verifies the servers' certificates. This call can block.
    var verifierName: String {
        if let openSSL { return openSSL.version }
        let usesSystem = settings.authorityFile.isEmpty && SystemAuthorities() == nil
        return usesSystem ? "the operating system" : "swift-certificates, because no working OpenSSL was found"
    }
}
#endif
