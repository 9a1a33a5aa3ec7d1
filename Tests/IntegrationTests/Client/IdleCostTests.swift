import TestSupport
import Testing
import ZooKeeperTestKit

/// A client without a working server uses almost no CPU time. Each test runs in its own process so that other tests do
/// not affect the measurement.
@Suite(
    .runsInOwnProcess, .enabled(if: !Sanitizer.isOn, "sanitizer overhead would dominate the measurement"))
struct IdleCostTests {
    @Test func clientIdlesWithoutServer() async {
        await #expect(processExitsWith: .success) {
            // Measure one client at a time, because the sum of their retries is near the limit on a slow machine.
            for servers in ["127.0.0.1:1", "127.0.0.1:1,127.0.0.2:1", "nosuch.invalid:2181"] {
                try await IdleCost.measure([servers], [])
            }
        }
    }

    @Test func clientIdlesWithoutHandshakeResponse() async {
        await #expect(processExitsWith: .success) {
            for peer: FakePeer.Behaviour in [.silent, .closesImmediately, .tls, .redis] {
                try await IdleCost.measure([], [peer])
            }
        }
    }

    @Test func clientIdlesWhenPeerSpeaksAnotherProtocol() async {
        await #expect(processExitsWith: .success) {
            try await IdleCost.measure([], [.http, .ssh, .zeroes, .ones, .random(seed: 1), .random(seed: 2)])
        }
    }

    @Test func clientIdlesWhenPeerFailsAfterHandshake() async {
        await #expect(processExitsWith: .success) {
            try await IdleCost.measure(
                [],
                [
                    .handshake("handshake, then silence"), .handshake("handshake, then close", closes: true),
                ], connections: 100)
        }
    }

    @Test func clientIdlesAfterServerFailure() async {
        await #expect(processExitsWith: .success) {
            try await TestServer.with { server in
                try await IdleCost.measure(connectedTo: server) { try server.pause() }
                try await server.restart()
                try await IdleCost.measure(connectedTo: server) { try await server.kill() }
                try await server.restart()
                try await IdleCost.measure(connectedTo: server, andThen: .http) { try await server.kill() }
            }
        }
    }
}
