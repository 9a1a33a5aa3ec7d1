#if NIOTransport
import Locking
import NIOCore
import NIOSSL
import SwiftASN1

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Prepares TLS connections with one client's settings. It reads the files for each connection, and decodes them again
/// only if they have changed.
struct NIOTLSConnector: Sendable {
    /// The decoded files.
    final class Context: Sendable {
        let settings: TLS
        let context: NIOSSLContext
        /// Empty for the system's trust store.
        let authorities: [CertificateDetails]
        let clientCertificate: CertificateDetails?
        /// When one of the authorities next becomes valid or expires, in seconds since 1970.
        let validUntil: Int

        fileprivate init(_ source: Source, now: Int) throws(ConnectionFailure) {
            settings = source.settings
            var configuration = TLSConfiguration.makeClientConfiguration()
            configuration.minimumTLSVersion = .tlsv12
            // `NIOTLSHandshake` verifies the host name.
            configuration.certificateVerification = .noHostnameVerification
            // A connection is closed by shutting its socket down, so no response to the closing alert can arrive.
            configuration.shutdownTimeout = .zero
            authorities = try configuration.trust(source, now: now)
            let changes = authorities.flatMap { [$0.certificate.notValidBefore, $0.certificate.notValidAfter + 1] }
            validUntil = changes.filter { $0 > now }.min() ?? .max
            clientCertificate = try configuration.present(source, completingChainFrom: authorities)
            do {
                context = try NIOSSLContext(configuration: configuration)
            } catch NIOSSLError.failedToLoadPrivateKey {
                let keyFile = settings.keyFile.isEmpty ? settings.certificateFile : settings.keyFile
                throw .tls("the key in \(keyFile) does not match the certificate in \(settings.certificateFile)")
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
        /// The authority file, or else the one in `SSL_CERT_FILE`.
        var authorities: CertificateFile?
        /// The first existing directory in `SSL_CERT_DIR`, if there is no authority file.
        var directory: String?
        var certificate: CertificateFile?
        var key: CertificateFile?
    }

    /// Decoding a trust store of the system's size takes a tenth of a second, so all clients of the process share the
    /// contexts. The most recently used one comes last.
    private static let contexts = Locked<[(source: Source, context: Context)]>([])
    private static let maximumContexts = 16

    let settings: TLS

    init(_ settings: TLS) { self.settings = settings }

    /// Reads the files, which can block.
    func makeClient(host: String) throws(ConnectionFailure) -> Client {
        let (host, source, now) = (try TLSHostName(host), try readFiles(), Int(time(nil)))
        // Hold the lock while decoding, so that concurrent handshakes wait for one result.
        let context = try Self.contexts.withLock { contexts throws(ConnectionFailure) in
            let known = contexts.first { $0.source == source && now < $0.context.validUntil }?.context
            let context = if let known { known } else { try Context(source, now: now) }
            contexts = contexts.filter { $0.source.settings != source.settings }.suffix(Self.maximumContexts - 1)
            contexts.append((source, context))
            return context
        }
        return Client(context: context, host: host)
    }

    /// Makes the next connection load the system's trust store again, whose changes are not detected otherwise.
    static func discard(_ context: Context) {
        // The event loop must not wait while another context is decoded. The next failure tries again.
        contexts.withLockIfAvailable { $0.removeAll { $0.context === context } }
    }

    private func readFiles() throws(ConnectionFailure) -> Source {
        func variable(_ name: String) -> String? { getenv(name).map { String(cString: $0) } }
        var source = Source(settings: settings)
        if settings.authorityFile.isEmpty {
            source.authorities = variable("SSL_CERT_FILE").flatMap {
                try? CertificateFile($0, role: "system's trust store")
            }
            source.directory = variable("SSL_CERT_DIR")?.split(separator: ":").map(String.init).first {
                access($0, R_OK) == 0
            }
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

extension TLSConfiguration {
    /// Sets the trust roots, and returns the certificates of the authority file.
    fileprivate mutating func trust(_ source: NIOTLSConnector.Source, now: Int) throws(ConnectionFailure)
        -> [CertificateDetails]
    {
        guard let file = source.authorities, !source.settings.authorityFile.isEmpty else {
            let listed = try? source.authorities?.certificates(password: "")
            trustRoots = source.directory.map { .file($0) } ?? (listed == nil ? .default : .certificates([]))
            additionalTrustRoots = listed.map { [.certificates($0)] } ?? []
            return []
        }
        let authorities = try file.certificates(password: source.settings.authorityPassword)
            .compactMap(CertificateDetails.init)
        // BoringSSL checks nothing about a trust anchor, not even that it may sign certificates.
        let anchors = authorities.filter { $0.isAuthority && $0.defect(at: now) == nil }
        trustRoots = .certificates(anchors.map { $0.trustAnchor ?? $0.certificate })
        return authorities
    }

    /// Sets the client's certificate and key, and returns the certificate.
    fileprivate mutating func present(
        _ source: NIOTLSConnector.Source, completingChainFrom authorities: [CertificateDetails]
    ) throws(ConnectionFailure) -> CertificateDetails? {
        guard let file = source.certificate, let keyFile = source.key else { return nil }
        var chain = try file.certificates(password: source.settings.keyPassword).compactMap(CertificateDetails.init)
        privateKey = .privateKey(try keyFile.privateKey(password: source.settings.keyPassword))
        guard let own = chain.first else { throw file.failure("a certificate in it is damaged or incomplete") }
        if own.hasWeakKey {
            throw file.failure("its key is too weak; reissue it with an EC key, or an RSA key of at least 2048 bits")
        }
        if own.hasWeakSignature, !own.isSelfIssued {
            throw file.failure("it is signed with a weak hash such as SHA-1; reissue it with SHA-256")
        }
        // Without a chain in the file, look for the issuers among the authorities, as OpenSSL does.
        if chain.count == 1 {
            while let last = chain.last, !last.isSelfIssued, chain.count <= authorities.count,
                let issuer = authorities.first(where: { $0.subject == last.issuer })
            {
                chain.append(issuer)
            }
        }
        certificateChain = chain.map { .certificate($0.certificate) }
        return own
    }
}

extension CertificateDetails {
    /// The certificate, marked as trusted for servers. BoringSSL otherwise ends a chain only at a root, whereas Java and
    /// the C transport trust every certificate in the authority file.
    fileprivate var trustAnchor: NIOSSLCertificate? {
        // This is OpenSSL's X509_CERT_AUX structure, with serverAuth as its only trusted usage.
        let trust: [UInt8] = [0x30, 12, 0x30, 10, 6, 8, 0x2B, 6, 1, 5, 5, 7, 3, 1]
        let document = PEMDocument(type: "TRUSTED CERTIFICATE", derBytes: encoding + trust)
        return try? NIOSSLCertificate.fromPEMBytes(Array(document.pemString.utf8)).first
    }
}
#endif
