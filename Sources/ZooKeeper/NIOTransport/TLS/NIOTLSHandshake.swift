#if NIOTransport
import NIOCore
import NIOSSL
import X509

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Connects one TLS handshake to its verifier, and explains its failures. Use it only on the event loop.
final class NIOTLSHandshake {
    /// Runs ``ServerVerifier``'s async code on the event loop, so that a busy thread pool cannot delay a reconnect.
    private final class LoopExecutor: TaskExecutor {
        let loop: any NIOCore.EventLoop

        init(_ loop: any NIOCore.EventLoop) { self.loop = loop }

        func enqueue(_ job: consuming ExecutorJob) {
            let job = UnownedJob(job)
            loop.execute { job.runSynchronously(on: self.asUnownedTaskExecutor()) }
        }
    }

    private let client: NIOTLSConnector.Client
    private weak var handler: NIOSSLClientHandler?
    private var verificationResult: Result<NIOSSLVerificationResult, any Error>?

    private var settings: TLS { client.context.settings }

    init(_ client: NIOTLSConnector.Client) { self.client = client }

    func makeHandler() throws -> NIOSSLClientHandler {
        let context = client.context.context
        let name = client.host.isServerName ? client.host.text : nil
        let start: @Sendable ([NIOSSLCertificate], EventLoopPromise<NIOSSLVerificationResult>) -> Void
        switch client.context.trust {
        case .operatingSystem:
            let handler = try NIOSSLClientHandler(context: context, serverHostname: name)
            // The system verifies only the chain, so `checkServer()` later needs the handler's peer certificate to
            // check the host name.
            self.handler = handler
            return handler
        case .openSSL(let check):
            start = { [host = client.host] certificates, promise in
                // OpenSSL reads the system's directories on demand, and a server can send a chain that is slow to reject.
                DetachedThread.startOrBorrow("zk-verify") {
                    let result = Result { try check(certificates.map { try $0.toDERBytes() }, host) }
                    promise.completeWith(result.map { .certificateVerified })
                }
            }
        case .swift(let store):
            start = {
                [verifier = ServerVerifier(store: store, settings: settings, host: client.host)] certificates, promise
                in
                Task.detached(executorPreference: LoopExecutor(promise.futureResult.eventLoop)) {
                    do {
                        try await verifier.verify(certificates.map { try $0.toDERBytes() })
                        promise.succeed(.certificateVerified)
                    } catch {
                        promise.fail(error)
                    }
                }
            }
        }
        let verify: NIOSSLCustomVerificationCallback = { [weak self] certificates, promise in
            // Keep the result, which later shows that the server was verified, or explains why it was rejected.
            promise.futureResult.assumeIsolated().whenComplete { self?.verificationResult = $0 }
            start(certificates, promise)
        }
        return try NIOSSLClientHandler(context: context, serverHostname: name, customVerificationCallback: verify)
    }

    /// Returns the reason to reject a server whose handshake has completed. Call this before sending any data.
    func checkServer() -> ConnectionFailure? {
        if case .success = verificationResult { return nil }
        // The operating system has verified only the chain.
        let own = try? (handler?.peerCertificate?.toDERBytes()).flatMap(EncodedCertificate.init)?.decoded()
        guard let own else { return .unsupported("its key or encoding") }
        return client.host.isListed(in: own) ? nil : .serverCertificateDoesNotList(client.host.text)
    }

    // MARK: Failures

    func explain(_ error: any Error) -> ConnectionFailure {
        if case .failure(let rejection as ConnectionFailure) = verificationResult {
            // A file in the system's directories may have changed, so let the next connection load them again.
            NIOTLSConnector.discard(client.context)
            return rejection
        }
        var reason = Self.reason(for: error)
        let isClosed =
            error is ChannelError || error is NIOSSLCloseTimedOutError || error as? NIOSSLError == .uncleanShutdown
            || reason.contains("eof during")
        if isClosed { return .closed }
        if reason == "key usage bit incorrect" {
            return .invalidServerCertificate("its key usage lacks digitalSignature")
        }
        // On macOS, the system's trust store verifies the chain by itself.
        if reason == "certificate verify failed" { return .invalidServerCertificate("the system does not trust it") }
        let certificate = client.context.clientCertificate.map {
            ConnectionFailure.ClientCertificate(
                subject: $0.subject.text, allowsClientAuthentication: $0.allows(.clientAuth) || $0.allows(.any),
                isExpired: $0.notValidAfter < Date())
        }
        let mayLackCommonAlgorithm =
            reason.contains("handshake failure") || reason == "decode error" || reason == "unsupported algorithm"
        if mayLackCommonAlgorithm {
            reason +=
                "; the SwiftNIO transport lacks cipher suites such as those with DHE or CBC_SHA384, so allow one with "
                + "ECDHE and GCM; for the server's key, \(ConnectionFailure.supportedKeys)"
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
        let handshakeFailure = 40
        let badCertificate = 42
        if reason.contains("handshake failure") { return handshakeFailure }
        return ["certificate", "unknown ca", "access denied"].contains { reason.contains($0) } ? badCertificate : nil
    }
}
#endif
