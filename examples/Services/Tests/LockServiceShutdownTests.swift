import Foundation
import NIOHTTP1
import ServiceLifecycle
import Subprocess
import Testing
import ZooKeeperTestKit

@testable import lock_service

/// A shutdown of a lock-service instance keeps the promises that it made with `certainFor`.
@Suite(.hangLimit) struct LockServiceShutdownTests {
    @Test(arguments: [false, true]) func lockIsKeptUntilThePromisedTimeHasPassed(isCancelled: Bool) async throws {
        try await ServiceInstance.withTwo(sessionTimeout: .seconds(6)) { first, second in
            let holder = try await first.api.claim("deploy")
            let waiter = try await second.api.claim("deploy")
            let requested = ContinuousClock.now
            let promised = try #require(try await first.api.untilHeld(holder).certainFor)
            if isCancelled { first.running.cancel() } else { await first.group.triggerGracefulShutdown() }
            try await second.api.untilHeld(waiter)
            #expect(ContinuousClock.now - requested >= .seconds(promised))
            _ = await first.running.result
            #expect(first.log.lines.contains { $0.contains("lock lost") && $0.contains("lock=deploy") })
        }
    }

    @Test func holderCanRenewAndReleaseButNotExtendDuringAShutdown() async throws {
        try await ServiceInstance.withTwo { first, second in
            let holder = try await first.api.claim("deploy")
            let local = try await first.api.claim("deploy")
            let remote = try await second.api.claim("deploy")
            let promised = try #require(try await first.api.untilHeld(holder).certainFor)
            let responded = ContinuousClock.now
            await first.group.triggerGracefulShutdown()
            try await first.api.untilShuttingDown()

            #expect(try await first.api.send(.GET, local).status == 410)
            #expect(try await first.api.send(.POST, "/v1/locks/other/claims", body: "{}").status == 410)
            for api in [first.api, second.api] {
                let left = promised - (ContinuousClock.now - responded) / .seconds(1)
                let claim = try #require(try await api.send(.GET, holder).claim)
                #expect(claim.state == .held && claim.shuttingDown == true)
                #expect(claim.renewWithin <= left && claim.certainFor ?? 0 > 0)
            }
            #expect(try await second.api.send(.GET, remote).claim?.state == .waiting)

            #expect(try await second.api.send(.DELETE, holder).status == 204)
            try await second.api.untilHeld(remote)
            try await first.running.value
            #expect(ContinuousClock.now - responded < .seconds(promised))
        }
    }

    @Test func forwardedLongPollDoesNotDelayAShutdown() async throws {
        try await ServiceInstance.withTwo { first, second in
            _ = try await second.api.claim("deploy")
            let waiter = try await second.api.claim("deploy")
            let requested = ContinuousClock.now
            async let reply = first.api.send(.GET, waiter, wait: 60)
            try await second.api.until(polls: 1)
            await first.group.triggerGracefulShutdown()
            #expect(try await reply.claim?.state == .waiting)
            try await first.running.value
            #expect(ContinuousClock.now - requested < .seconds(60))
        }
    }

    @Test(arguments: [SIGTERM, SIGINT]) func signalKeepsTheLockUntilItIsReleased(number: Int32) async throws {
        var configuration = TestServer.Configuration()
        configuration.tickTime = .seconds(3)
        let program = try Example("lock-service").path
        try await TestServer.with(configuration) { server in
            let result = try await Subprocess.run(
                .path(program), arguments: ["serve", "--servers", server.connectString, "--port", "0"],
                input: .none, output: .sequence, error: .discarded
            ) { execution in
                var lines = execution.standardOutput.strings().makeAsyncIterator()
                let port = try #require(try await lines.next()?.firstMatch(of: /serves port (\d+)/)?.1)
                let api = ServiceAPI(address: "http://127.0.0.1:\(port)")
                let holder = try await api.claim("deploy")
                try await api.untilHeld(holder)
                try execution.send(signal: Signal(rawValue: number))
                try await api.untilShuttingDown()
                #expect(try await api.queue(of: "deploy").holder != nil)
                #expect(try await api.send(.DELETE, holder).status == 204)
            }
            #expect(result.terminationStatus == .exited(0))
        }
    }

    @Test func instanceIsReadyOnlyWithAQuorumAndUntilItShutsDown() async throws {
        try await ServiceInstance.withTwo { first, _ in
            try await first.api.untilHeld(try await first.api.claim("deploy"))
            func status() async throws -> UInt { try await first.api.send(.GET, "/ready").status }
            #expect(try await status() == 200)
            try await first.ensemble.disconnect(first.client)
            #expect(try await status() == 503)
            try await first.ensemble.reconnect(first.client)
            #expect(try await status() == 200)
            await first.group.triggerGracefulShutdown()
            try await first.api.untilShuttingDown()
            #expect(try await status() == 503)
        }
    }
}
