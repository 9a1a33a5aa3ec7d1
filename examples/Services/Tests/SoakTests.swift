import Foundation
import Subprocess
import Testing

extension ExampleTests {
    @Test func oneMinuteSoakFindsNoViolations() async throws {
        let soak = try await Example("soak").run(
            "--minutes", "1", "--workloads", "recipes", "guarded-writes", "key-set", "overload", "scheduled-job",
            "long-hold")
        #expect(soak.status == .exited(0), "\(soak.verdict)")
        #expect(soak.number("grants") ?? 0 > 500)
        #expect(soak.number("faults") ?? 0 > 5)
        #expect(soak.number("gracefulShutdowns") ?? 0 > 0)
        #expect(soak.number("cancelledShutdowns") ?? 0 > 0)
        #expect(soak.number("holdersInShutdown") ?? 0 > 0)
        #expect(soak.number("groupedTransactions") ?? 0 > 0)
        #expect(soak.number("recreatedKeyPaths") ?? 0 > 0)
        let workloads = try #require(soak.verdict["workloads"] as? [String: Int])
        for name in ["guardedWrites", "rejectedGuardedWrites", "keySetGrants", "overloadGrants", "completedPeriods"] {
            #expect(workloads[name] ?? 0 > 0, "\(name)")
        }
        #expect(workloads["inspections"] ?? 0 >= 4)
    }

    /// Together with the other workloads, this one would saturate a small machine.
    @Test func reusedKeysStayExclusiveWhenMembersRejoinEmpty() async throws {
        let soak = try await Example("soak").run(
            "--minutes", "0.7", "--workloads", "reused-keys", "--faults", "rejoin-empty", "--length", "0.1")
        #expect(soak.status == .exited(0), "\(soak.verdict)")
        #expect(soak.number("faults") ?? 0 > 0 && soak.number("grants") ?? 0 > 100)
    }

    @Test func singleFaultsCauseNoNeedlessLoss() async throws {
        let soak = try await Example("soak").run(
            "--minutes", "0.42", "--schedule", "single", "--workloads", "long-hold")
        #expect(soak.status == .exited(0), "\(soak.verdict)")
        let availability = try #require(soak.verdict["availability"] as? [String: Any])
        let faults = try #require(availability["faults"] as? [String: [String: Int]])
        #expect(faults["silence"]?["injected"] ?? 0 > 0)
        // How many faults meet the conditions depends on the machine.
        print("availability:", availability, "unavailable faults:", soak.verdict["unavailableFaults"] ?? "")
    }

    /// A busy machine may excuse the losses, but then the verdict must not claim to have tested a failover.
    @Test func stallWithoutEarlyFailoverCausesNeedlessLoss() async throws {
        let soak = try await Example("soak").run(
            "--minutes", "0.22", "--schedule", "single", "--workloads", "long-hold", "--faults", "silence",
            "--leave-out", "failover")
        if let journals = soak.verdict["journals"] as? String { try FileManager.default.removeItem(atPath: journals) }
        let availability = try #require(soak.verdict["availability"] as? [String: Any])
        let needless = try #require(availability["needlessLosses"] as? Int)
        let excused = try #require(availability["excusedLosses"] as? [String: Int])
        let stalls = try #require((availability["faults"] as? [String: [String: Int]])?["silence"]?["neededFailover"])
        #expect(needless > 0 || !excused.isEmpty)
        #expect(needless >= stalls)
        #expect(soak.status == .exited(needless > 0 ? 1 : 0))
    }

    /// This seed kills the first worker 0.1 s after its only burst is due.
    @Test func replacementWorkerRepeatsLastOverloadBurst() async throws {
        let soak = try await Example("soak").run(
            "--minutes", "0.1", "--workers", "2", "--workloads", "overload", "--faults", "kill-worker", "--length",
            "0.1", "--seed", "6")
        #expect(soak.status == .exited(0), "\(soak.verdict)")
        let workloads = try #require(soak.verdict["workloads"] as? [String: Int])
        #expect(workloads["overloadGrants"] ?? 0 > 0)
    }

    @Test(arguments: ["order", "writers"]) func soakDetectsDisabledSafetyRule(rule: String) async throws {
        let soak = try await Example("soak").run(
            "--minutes", "0.3", "--leave-out", rule, "--workloads", "recipes", "--faults", "kill-worker")
        #expect(soak.status == .exited(1))
        let violations = soak.verdict["violations"] as? [String] ?? []
        #expect(violations.contains { $0.contains(rule == "order" ? "/soak/lock" : "/soak/read-write") })
        let journals = try #require(soak.verdict["journals"] as? String)
        #expect(try FileManager.default.contentsOfDirectory(atPath: journals).contains { $0.hasSuffix(".journal") })
        try FileManager.default.removeItem(atPath: journals)
    }
}
