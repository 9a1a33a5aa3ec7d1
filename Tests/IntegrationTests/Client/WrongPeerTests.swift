import TestSupport
import Testing
import ZooKeeper

/// If the peer is not a working ZooKeeper server, `connect` throws a clear error within the connect timeout and does
/// not crash the process.
///
/// These tests measure time, so they run in their own processes. Other tests can keep Swift's thread pool busy for
/// seconds.
@Suite(
    .runsInOwnProcess, .enabled(if: !Sanitizer.isOn, "a sanitizer would distort the timing"),
    .toleratesSchedulingDelay(upTo: .milliseconds(300)), .serialized) struct WrongPeerTests
{
    /// The C client mistakes the first bytes from these peers for a successful handshake.
    @Test func otherProtocolFailsWithNotZooKeeper() async {
        await #expect(processExitsWith: .success) {
            let errors = try await WrongPeer.errors(
                from: [.http, .ones, .random(seed: 1), .random(seed: 2)] + (SelectedTransport.isNIO ? [.redis] : []))
            for (peer, error) in errors {
                #expect(error?.code == .notZooKeeper, .timing("\(peer): \(String(describing: error))"))
                let text = error?.description ?? ""
                #expect(text.contains("check the port") && text.contains("127.0.0.1:"), .timing("\(peer): \(text)"))
            }
        }
    }

    @Test func unresponsivePeerFailsWithConnectTimeout() async {
        await #expect(processExitsWith: .success) {
            let peers: [FakePeer.Behaviour] = [
                .silent, .closesImmediately, .handshake("handshake, then silence"),
                .handshake("handshake, then close", closes: true),
            ]
            // The C client waits for more than the short response of Redis.
            let errors = try await WrongPeer.errors(from: peers + (SelectedTransport.isNIO ? [] : [.redis]))
            for (peer, error) in errors {
                #expect(error?.code == .connectTimedOut, .timing("\(peer): \(String(describing: error))"))
                let text = error?.description ?? ""
                #expect(text.contains("TLS") && text.contains("127.0.0.1:"), .timing("\(peer): \(text)"))
                #expect(error?.isRetriable == true)
            }
        }
    }

    @Test func tlsPeerFailsWithAdviceToConfigureTLS() async {
        await #expect(processExitsWith: .success) {
            let error = try await WrongPeer.error(from: .tls, connectTimeout: .seconds(30))
            #expect(error?.code == .tlsFailed)
            #expect(error?.detail.contains("this port requires TLS") == true)
        }
    }

    /// The error code depends on how many bytes arrive in the first read.
    @Test func ambiguousPeerFailsWithNotZooKeeperOrTimeout() async {
        await #expect(processExitsWith: .success) {
            let errors = try await WrongPeer.errors(from: [.ssh, .zeroes, .random(seed: 3), .random(seed: 4)])
            for (peer, error) in errors {
                let isKnown = error?.code == .notZooKeeper || error?.code == .connectTimedOut
                #expect(isKnown, "\(peer): \(String(describing: error))")
            }
        }
    }
}

private enum WrongPeer {
    static let connectTimeout = Duration.seconds(2)

    /// Connects to each peer concurrently and returns the resulting errors.
    static func errors(from peers: [FakePeer.Behaviour]) async throws -> [(String, ZooKeeperError?)] {
        try await withThrowingTaskGroup { group in
            for peer in peers { group.addTask { (peer.testDescription, try await error(from: peer)) } }
            return try await group.reduce(into: []) { $0.append($1) }
        }
    }

    static func error(from behaviour: FakePeer.Behaviour, connectTimeout: Duration = connectTimeout) async throws
        -> ZooKeeperError?
    {
        try await FakePeer.with(behaviour) { peer in
            var configuration = ZooKeeperClient.Configuration.quiet(peer.connectString)
            configuration.connectTimeout = connectTimeout
            let start = ContinuousClock.now
            let error = await #expect(throws: ZooKeeperError.self) { try await ZooKeeperClient.connect(configuration) }
            let elapsed = ContinuousClock.now - start
            // A half-open connection takes up to two seconds to close.
            #expect(elapsed < connectTimeout + .seconds(3), .timing("\(behaviour.testDescription): \(elapsed)"))
            return error
        }
    }
}
