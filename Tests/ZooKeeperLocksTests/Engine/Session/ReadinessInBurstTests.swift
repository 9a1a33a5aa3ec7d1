import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

@Suite(.lightweight) struct ReadinessInBurstTests {
    private let ensemble = InterceptedEnsemble()

    /// Submits four writes, of which three reach the limit.
    private func submitBurst(to session: Session) {
        let write = Request.set(.root, data: [UInt8](repeating: 0, count: 900_000), version: 1)
        for _ in 0..<4 { session.submit(write, deadline: .firm(after: .seconds(600))) { _ in } }
    }

    @Test func limitedNumberOfChecksPassTheParkedRequests() async throws {
        try await ensemble.with { client, requests in
            let session = try #require(client.currentSession)
            for _ in 0..<2 {
                requests.setRule { _ in .pause }
                submitBurst(to: session)
                let checks = (0..<1010).map { _ in Task { try await client.checkReadiness(timeout: .seconds(600)) } }
                try await waitUntil { session.core.withLock { $0.parked.count } + requests.held.count == 1014 }
                #expect(requests.held.count { !$0.changesZnodes } == 1000)
                requests.resume()
                for check in checks { try await check.value }
            }
        }
    }

    @Test func passingCheckMayWaitLongerThanTheSessionTimeout() async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.requestTimeout = .seconds(3600)
        try await ensemble.with(configuration) { client, requests in
            let session = try #require(client.currentSession)
            requests.setRule { _ in .pause }
            submitBurst(to: session)
            let check = Task { try await client.checkReadiness(timeout: .seconds(3600)) }
            try await waitUntil { requests.held.count == 4 }

            let later = Uptime.now + configuration.sessionTimeout * 2
            let isStillAwaited = session.core.withLock { core in
                core.requests.hasRequest { $0.hasPassedParkedRequests && $0.deadline.due > later }
            }
            #expect(isStillAwaited)
            requests.resume()
            try await check.value
        }
    }

    @Test func checkThatStartsWithoutAConnectionPassesThemAfterTheReconnect() async throws {
        try await ensemble.with { client, requests in
            let session = try #require(client.currentSession)
            await ensemble.disconnect(client)
            requests.setRule { _ in .pause }
            submitBurst(to: session)
            let check = await startedTask { try await client.checkReadiness(timeout: .seconds(600)) }
            await ensemble.reconnect(client)
            try await waitUntil {
                session.core.withLock { $0.connectionStatus == .connected && $0.requests.count == 5 }
            }
            #expect(session.core.withLock { $0.parked.count } == 1)
            requests.resume()
            try await check.value
        }
    }
}
