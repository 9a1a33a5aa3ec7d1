import Foundation
import NIOHTTP1
import ExampleSupport
import Subprocess
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import lock_service

/// How lock-service identifies claims, reads requests, and reports losses.
@Suite(.hangLimit) struct LockServiceClaimTests {
    @Test func claimUnderAnotherLockNameIsNotFound() async throws {
        try await ServiceInstance.withTwo { first, second in
            let holder = try await first.api.claim("aa")
            var misplaced = holder
            misplaced.lock = "bb"
            for api in [first.api, second.api] {
                #expect(try await api.send(.GET, misplaced).status == 404)
                #expect(try await api.send(.DELETE, misplaced).status == 404)
            }
            #expect(try await first.api.send(.GET, holder).claim?.state == .held)
        }
    }

    @Test(arguments: [false, true]) func disconnectedWaiterIsPassedOver(isForwarded: Bool) async throws {
        try await ServiceInstance.withTwo { first, second in
            let holder = try await first.api.claim("tea")
            let absent = try await first.api.claim("tea")
            let next = try await first.api.claim("tea")
            try await abandonLongPoll(of: absent, at: first, through: isForwarded ? second : first)
            #expect(try await first.api.send(.DELETE, holder).status == 204)
            try await first.api.untilHeld(next)
            let late = try await first.api.send(.GET, absent)
            #expect(late.status == 410 && late.text.contains("disconnected"))
        }
    }

    @Test func waiterThatReconnectsBeforeItsTurnKeepsItsPlace() async throws {
        try await ServiceInstance.withTwo { first, _ in
            let holder = try await first.api.claim("tea")
            let waiter = try await first.api.claim("tea")
            _ = try await first.api.claim("tea")
            try await abandonLongPoll(of: waiter, at: first, through: first)
            #expect(try await first.api.send(.GET, waiter).claim?.ahead == 1)
            #expect(try await first.api.send(.DELETE, holder).status == 204)
            try await first.api.untilHeld(waiter)
        }
    }

    @Test func claimEndsIfItsClientDisconnectsBeforeReceivingTheSecret() async throws {
        try await ServiceInstance.withTwo { first, _ in
            // The instance cannot enter the queue now, so it holds back the response.
            try await first.ensemble.disconnect(first.client)
            let request = Task { try await first.api.claim("tea") }
            try await first.api.until(polls: 1)
            request.cancel()
            try await first.api.until(metric: #"lock_service_ended_total{reason="disconnected"} 1"#)
            try await first.ensemble.reconnect(first.client)
            try await first.api.untilHeld(try await first.api.claim("tea"))
        }
    }

    private func abandonLongPoll(
        of ticket: ServiceAPI.Ticket, at owner: ServiceInstance, through frontend: ServiceInstance
    ) async throws {
        let poll = Task { try await frontend.api.send(.GET, ticket, wait: 60) }
        try await owner.api.until(polls: 1)
        poll.cancel()
        try await owner.api.until(polls: 0)
    }

    @Test func fieldNamesAreAcceptedInAnyLetterCase() async throws {
        try await ServiceInstance.withTwo { first, _ in
            let holder = try await first.api.claim("tea", body: #"{"Lifetime": 200, "OWNER": "Ann"}"#)
            #expect(try await first.api.untilHeld(holder).renewWithin > 100)
            #expect(try await first.api.queue(of: "tea").holder?.owner == "Ann")
            for (query, body) in [
                ("", #"{"LifeTime": 1e9}"#), ("", #"{"Lifetime": "long"}"#), ("", #"{"Lifetime": 5, "LIFETIME": 6}"#),
                ("?Wait=never", "{}"),
            ] {
                let reply = try await first.api.send(.POST, "/v1/locks/tea/claims" + query, body: body)
                #expect(reply.status == 400, "\(query) \(body)")
            }
        }
    }

    @Test func lockNamesMayContainDotsColonsAndAtSigns() async throws {
        try await ServiceInstance.withTwo { first, second in
            for name in ["db.migrate", ".hidden", "db:migrate", "backup@host-1.example"] {
                try await second.api.untilHeld(try await first.api.claim(name))
            }
            #expect(try await first.api.queue(of: "db%3Amigrate").holder != nil)
            for name in ["%2E", "%2E%2E", "a%2Fb", "a%20b", "%C3%BC"] {
                let reply = try await first.api.send(.POST, "/v1/locks/\(name)/claims", body: "{}")
                #expect(reply.status == 400, "\(name)")
            }
        }
    }

    @Test func lostLockIsLoggedWithItsCauseAndWithoutItsSecret() async throws {
        try await ServiceInstance.withTwo { first, second in
            let holder = try await first.api.claim("tea", body: #"{"owner": "Ann\n\u001b[2J", "lifetime": 300}"#)
            let token = try #require(try await first.api.untilHeld(holder).token)
            try await first.ensemble.expireSession(of: first.client)
            try await eventually("the loss is logged") { !first.log.lines.isEmpty }
            let line = try #require(first.log.lines.first)
            for part in ["error lock lost", "lock=tea", "token=\(token)", #"owner="Ann\n\u{1B}[2J""#, "cause="] {
                #expect(line.contains(part))
            }
            #expect(!line.contains(holder.secret))

            _ = try await second.api.claim("coffee", body: #"{"lifetime": 1}"#)
            try await eventually("the expiry is logged") { second.log.lines.contains { $0.contains("did not renew") } }
        }
    }

    @Test func pythonClientSendsItsBearerToken() async throws {
        let script = """
            import sys, urllib.error
            sys.path.insert(0, sys.argv[1])
            from lock import Lock
            with Lock("db:migrate", sys.argv[2], bearer_token="sesame") as token:
                print(token > 0)
            try:
                Lock("db:migrate", sys.argv[2]).__enter__()
            except urllib.error.HTTPError as error:
                print(error.code)
            """
        try await ServiceInstance.withTwo(users: ["sesame": "ann"]) { first, _ in
            let result = try await Subprocess.run(
                .name("python3"), arguments: ["-B", "-c", script, "\(Example.package)/LockService", first.address],
                output: .string(limit: 1000), error: .string(limit: 100_000))
            #expect(result.standardOutput == "True\n401\n", "\(result.standardError)")
            try await first.api.until(metric: #"lock_service_ended_total{reason="released"} 1"#)
        }
    }

    @Test func defaultSessionTimeoutsOutlastAnElection() async throws {
        let environment = try await ExampleEnvironment.with(servers: "localhost:2181") { $0 }
        #expect(environment.sessionTimeout >= .seconds(12))
        #expect(Settings(servers: environment.servers, host: "", port: 0).sessionTimeout >= .seconds(12))
    }
}
