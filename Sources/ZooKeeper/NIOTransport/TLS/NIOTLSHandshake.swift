#if NIOTransport
import NIOCore
import NIOSSL

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Verifies the server of one TLS connection, and explains the connection's failures. Use it only on the event loop.
///
/// BoringSSL verifies the chain. This class adds the checks that OpenSSL makes for the C transport: the host name, and
/// the strength of keys and hashes.
final class NIOTLSHandshake {
    private let client: NIOTLSConnector.Client
    private weak var handler: NIOSSLClientHandler?
    /// Why the handshake was aborted.
    private var rejection: ConnectionFailure?
    /// Why the chain is invalid. That does not matter if the server's own certificate is in the authority file.
    private var chainFailure: ConnectionFailure?

    private var settings: TLS { client.context.settings }
    private var now: Int { Int(time(nil)) }

    init(_ client: NIOTLSConnector.Client) { self.client = client }

    func makeHandler() throws -> NIOSSLClientHandler {
        let factory: any VerifyingHandlerFactory.Type = NIOSSLClientHandler.self
        let handler = try factory.make(client.context.context, client.host.isServerName ? client.host.text : nil) {
            [weak self] result, certificate in
            guard let self else { return .failed }
            verify(certificate, isVerified: result == .certificateVerified)
            return rejection == nil ? .certificateVerified : .failed
        }
        self.handler = handler
        return handler
    }

    /// Returns the reason to reject a server whose handshake has completed. Call this before sending any data.
    func checkServer() -> ConnectionFailure? {
        guard let own = handler?.peerCertificate.flatMap(CertificateDetails.init) else { return Self.unreadable }
        if let failure = isTrusted(own) ? own.defect(at: now) : chainFailure { return failure }
        guard !settings.verifiesHostName || own.isValid(for: client.host) else {
            return .serverCertificateDoesNotList(client.host.text)
        }
        return nil
    }

    private static let unreadable = ConnectionFailure.invalidServerCertificate("it is not encoded in DER")

    private func isTrusted(_ details: CertificateDetails) -> Bool {
        client.context.authorities.contains { $0.encoding == details.encoding }
    }

    /// Checks one certificate of the chain, whose position in it is unknown.
    private func verify(_ certificate: NIOSSLCertificate, isVerified: Bool) {
        guard let details = CertificateDetails(certificate) else { return rejection = Self.unreadable }
        chainFailure = chainFailure ?? failure(of: details, isVerified: isVerified)
        // Continue only if the server's own certificate may turn out to be trusted.
        if !isTrusted(details), client.context.authorities.allSatisfy(\.isAuthority) { rejection = chainFailure }
    }

    /// BoringSSL does not say why it has rejected a certificate, so this infers the cause.
    private func failure(of details: CertificateDetails, isVerified: Bool) -> ConnectionFailure? {
        if let defect = details.defect(at: now) { return defect }
        if details.hasWeakSignature, !isTrusted(details), !details.isSelfIssued { return .serverCertificateHasWeakHash }
        if isVerified { return nil }
        let issuers = client.context.authorities.filter { $0.isAuthority && $0.subject == details.issuer }
        let defects = issuers.compactMap { $0.defect(at: now) }
        if defects.count == issuers.count, let defect = defects.first { return defect }
        if settings.authorityFile.isEmpty { NIOTLSConnector.discard(client.context) }
        return .unknownAuthority(
            "no trusted certificate verifies it", issuer: details.issuerText, isChainComplete: details.isSelfIssued,
            settings)
    }

    // MARK: Failures

    func explain(_ error: any Error) -> ConnectionFailure {
        if let rejection { return rejection }
        let reason = Self.reason(for: error)
        if error is ChannelError || error is NIOSSLCloseTimedOutError || error as? NIOSSLError == .uncleanShutdown
            || reason.contains("eof during")
        {
            return .closed
        }
        // On macOS, the system's trust store verifies the chain by itself.
        if reason == "certificate verify failed" { return .invalidServerCertificate("the system does not trust it") }
        let certificate = client.context.clientCertificate.map {
            ConnectionFailure.ClientCertificate(
                subject: $0.subjectText, allowsClientAuthentication: $0.allows(.client),
                isExpired: $0.isExpired(at: now))
        }
        return .tls(reason: reason, alert: Self.alert(in: reason), certificate: certificate, settings)
    }

    /// Returns BoringSSL's name for an error, such as "tlsv1 alert unknown ca". It is available only in the description.
    static func reason(for error: any Error) -> String {
        let text = "\(error)"
        let name = text.firstRange(of: "OPENSSL_internal:").map { text[$0.upperBound...].prefix { $0 != " " } }
        return (name ?? text[...]).lowercased().replacing("_", with: " ").sanitized
    }

    /// Returns the number of the alert that `reason` describes, or of one that has the same explanation.
    private static func alert(in reason: String) -> Int? {
        guard reason.contains(" alert ") else { return nil }
        let (handshakeFailure, badCertificate) = (40, 42)
        if reason.contains("handshake failure") { return handshakeFailure }
        return ["certificate", "unknown ca", "access denied"].contains { reason.contains($0) } ? badCertificate : nil
    }
}

/// Calls a deprecated initializer without a warning. It is the only one that shows the chain while BoringSSL still
/// verifies it. The callback of its replacement would have to do the whole verification itself.
private protocol VerifyingHandlerFactory {
    static func make(_ context: NIOSSLContext, _ serverName: String?, verify: @escaping NIOSSLVerificationCallback)
        throws
        -> NIOSSLClientHandler
}

extension NIOSSLClientHandler: VerifyingHandlerFactory {
    @available(*, deprecated)
    fileprivate static func make(
        _ context: NIOSSLContext, _ serverName: String?, verify: @escaping NIOSSLVerificationCallback
    ) throws -> NIOSSLClientHandler {
        try NIOSSLClientHandler(context: context, serverHostname: serverName, verificationCallback: verify)
    }
}
#endif
