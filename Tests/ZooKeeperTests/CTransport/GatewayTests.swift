#if CTransport || !NIOTransport
import TestSupport
import Testing

@testable import ZooKeeper

@Suite(.lightweight) struct GatewayTests {
    @Test func missingLibraryErrorNamesPackageToInstall() {
        let tls = #expect(throws: ZooKeeperError.self) { try OpenSSL(loading: "libssl.so.0.missing") }
        #expect(tls?.code == .libraryMissing)
        #expect(tls?.detail.contains("apt install libssl3") == true)
        let sasl = #expect(throws: ZooKeeperError.self) { try CyrusSASL(loading: ["libc.so.6"]) }
        #expect(sasl?.code == .libraryMissing)
        #expect(sasl?.detail.contains("apt install libsasl2-2") == true)
        let kerberos = #expect(throws: ZooKeeperError.self) { try GSSAPI(loading: "libc.so.6") }
        #expect(kerberos?.detail.contains("apt install libgssapi-krb5-2") == true)
    }

    @Test func libraryIsLoadedUnderItsNextNameIfTheFirstIsMissing() {
        #expect(CyrusSASL.names.contains("libsasl2.so.3"))
        let error = #expect(throws: ZooKeeperError.self) {
            try CyrusSASL(loading: ["libsasl2.so.0.missing", "libc.so.6"])
        }
        #expect(error?.detail.contains("libc.so.6 has no 'sasl_client_init'") == true)
    }

    @Test func blockedHandshakesDoNotStartFurtherThreads() async throws {
        let (workers, started) = (HandshakeWorkers(), Recorder<Int>())
        let (blocked, peer) = try StreamSocket.pair()
        let last = Promise<Void>()
        for number in 0..<10 {
            let isAccepted = workers.submit {
                started.append(number)
                blocked.waitUntilClosedByPeer(atMost: .seconds(600))
                if number == 9 { last.resolve(()) }
            }
            #expect(isAccepted)
        }
        peer.shutDown()
        await last.value()
        #expect(started.all.filter { $0 >= HandshakeWorkers.maximumThreads } == [9])
    }

    @Test func handshakeWaitsOnlyForOthersWithTheSameServer() throws {
        let (gate, (open, peer)) = (HandshakeGate(limit: 1), try StreamSocket.pair())
        func isAdmitted(_ address: String) -> Bool {
            (try? gate.pass(to: ServerRoute(address: address), whileOpen: open, onProgress: {}, { true })) ?? false
        }
        // The closed socket ends a wait immediately.
        peer.shutDown()
        let admitted = try gate.pass(
            to: ServerRoute(address: "a"), whileOpen: open, onProgress: {}, { [isAdmitted("a"), isAdmitted("b")] })
        #expect(admitted == [false, true] && isAdmitted("a"))
    }

    @Test func onlyValidHostNamesAreSentAsServerNames() {
        func isServerName(_ host: String) -> Bool { (try? TLSHostName(host).isServerName) == true }
        #expect(["zk1", "zk-1.Example.com", "1a"].allSatisfy(isServerName))
        #expect(!["shop_zk_1", "10.0.0.1", "::1", "a..b", "-a", "a-.b", "é"].contains(where: isServerName))
    }

    /// Returns the C client's and the server's ends of a running relay.
    private func startRelay(response: [UInt8] = []) throws -> (client: StreamSocket, server: StreamSocket) {
        let ((client, inner), (outer, server)) = (try StreamSocket.pair(), try StreamSocket.pair())
        try Relay(server: ServerChannel(outer, tls: nil), client: inner, response: response).start()
        return (client, server)
    }

    private func onThread<Value: Sendable>(
        with socket: StreamSocket, _ body: @escaping @Sendable (inout BlockingChannel) throws -> Value
    ) async throws -> Value {
        try await withCheckedThrowingContinuation { continuation in
            DetachedThread.start("test") {
                var channel = BlockingChannel(channel: ServerChannel(socket, tls: nil), deadline: .now + .seconds(60))
                continuation.resume(with: Result { try body(&channel) })
            }
        }
    }

    @Test(arguments: [true, false]) func relayDeliversEveryByteBeforeClosing(toServer: Bool) async throws {
        let (client, server) = try startRelay(response: toServer ? [] : [1, 2])
        let (sender, receiver) = toServer ? (client, server) : (server, client)
        // Towards the client, exceed the sockets' buffers. A client that closes does not wait for a stalled server.
        let bytes = (0..<(toServer ? 100_000 : 1_000_000)).map { UInt8(truncatingIfNeeded: $0 % 251) }
        async let received = onThread(with: receiver) { try $0.receive(upTo: .max) }
        try await onThread(with: sender) { try $0.send(bytes) }
        sender.shutDown()
        let isComplete = try await received == (toServer ? bytes : [1, 2] + bytes)
        #expect(isComplete)
    }

    @Test func relayEndsIfClientClosesWhileServerIsStalled() async throws {
        let (client, server) = try startRelay()
        try await onThread(with: client) { channel in
            // The relay must stop reading, so that the client's socket fills up.
            let hurried = BlockingChannel(channel: channel.channel, deadline: .now + .milliseconds(300))
            #expect(throws: ConnectionFailure.timedOut) { try hurried.send([UInt8](repeating: 0, count: 8_000_000)) }
        }
        client.shutDown()
        #expect(try await onThread(with: server) { $0.channel.socket.waitUntilClosedByPeer(atMost: .seconds(60)) })
    }
}
#endif
