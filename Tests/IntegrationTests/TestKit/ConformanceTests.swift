import Glibc
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

/// Checks that `MemoryEnsemble` and a real server produce the same results for the same random steps.
@Suite(.startsServers) struct ConformanceTests {
    static let steps = 600
    /// Ten seeds run by default. Set `CONFORMANCE_SEEDS`, for example to 100, to run more.
    static let seeds = 1...(getenv("CONFORMANCE_SEEDS").flatMap { UInt64(String(cString: $0)) } ?? 10)

    @Test(arguments: seeds)
    func randomStepsMatchRealServer(seed: UInt64) async throws {
        var generator = SeededGenerator(seed: seed)
        let steps = (0..<Self.steps).map { _ in ConformanceStep.random(clients: 3, using: &generator) }
        guard let (count, difference) = try await Self.firstDifference(steps) else { return }
        Issue.record("seed \(seed), step \(count):\n\(difference)")
        // Shrink the run, because irrelevant steps hide the cause of the difference.
        let needed = try await Self.shrink(Array(steps.prefix(count)), within: .seconds(60))
        print("seed \(seed), after removing irrelevant steps:")
        print(needed.steps.map(\.description).joined(separator: "\n"), needed.difference, separator: "\n")
    }

    /// A waiter that has no permission to read its predecessor relies on this behaviour. It receives no event for the
    /// znode's deletion, but it does receive one for the change to the parent's children.
    @Test func deletionEventReachesOnlyClientsWithReadPermission() async throws {
        let (parent, node) = (NodePath(unchecked: "/a"), NodePath(unchecked: "/a/b"))
        let steps: [ConformanceStep] = [
            .requests(client: 0, [.authenticate(ConformanceValues.credentials[0])]),
            .requests(client: 0, [.create(parent, [], .persistent, [.open])]),
            .requests(client: 0, [.create(node, [], .ephemeral, [.creator])]),
            .requests(client: 0, [.get(node, watch: true)]),
            .requests(client: 1, [.get(node, watch: true), .exists(node, watch: true)]),
            .requests(client: 2, [.exists(node, watch: true), .children(parent, watch: true)]),
            .requests(client: 0, [.delete(node, nil)]),
        ]
        #expect(try await Self.firstDifference(steps) == nil)
    }

    /// Returns the number of steps up to the first difference and a description of it, or `nil` if there is none.
    static func firstDifference(_ steps: [ConformanceStep]) async throws -> (Int, String)? {
        let server = try await SharedServer.server.value
        return try await SharedServer.withRoot { configuration in
            let real = ConformanceRun(
                connect: { try await ZooKeeperClient.connect(configuration) },
                expire: { try await server.expireSession(of: $0) })
            let ensemble = MemoryEnsemble(
                containerCheckInterval: SharedServer.containerCheckInterval,
                existsNeedsRead: try await SharedServer.existsNeedsRead.value)
            try await ensemble.with { _ = try await $0.create(NodePath("/root")) }
            let memory = ConformanceRun(
                connect: {
                    try await ensemble.connect(MemoryEnsemble.testConfiguration.with(servers: "memory:2181/root"))
                },
                expire: { try await ensemble.expireSession(of: $0) })
            try await real.start(clients: 3)
            try await memory.start(clients: 3)
            var view = ConformanceComparator()
            var found: (Int, String)?
            for (index, step) in steps.enumerated() {
                let theirs = try await real.perform(step)
                let ours = try await memory.perform(step)
                let difference = view.difference(
                    theirs, sessions: await real.sessions, ours, memorySessions: await memory.sessions,
                    inAnyOrder: step.isOrderFree)
                if let difference {
                    found = (index + 1, "\(step)\n\(difference)")
                    break
                }
            }
            await real.stop()
            await memory.stop()
            return found
        }
    }

    private static func shrink(
        _ steps: [ConformanceStep], within timeLimit: Duration
    ) async throws -> (steps: [ConformanceStep], difference: String) {
        let end = ContinuousClock.now + timeLimit
        var steps = steps
        var difference = "not reproduced"
        var size = max(1, steps.count / 2)
        while ContinuousClock.now < end {
            var start = 0
            while start < steps.count, ContinuousClock.now < end {
                var fewer = steps
                fewer.removeSubrange(start..<min(start + size, steps.count))
                if let (count, text) = try await firstDifference(fewer) {
                    (steps, difference) = (Array(fewer.prefix(count)), text)
                } else {
                    start += size
                }
            }
            if size == 1 { break }
            size = max(1, size / 2)
        }
        return (steps, difference)
    }
}

extension ConformanceStep {
    /// Whether events may arrive in any order. A server deletes a session's ephemeral znodes in hash table order.
    var isOrderFree: Bool {
        if case .requests = self { false } else { true }
    }
}
