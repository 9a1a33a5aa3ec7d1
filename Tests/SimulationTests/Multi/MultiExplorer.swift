import ZooKeeper

@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Visits every reachable state of a small ``MultiWorld`` whose servers never lag behind the leader.
///
/// The search is depth-first, because these states are too large to keep a whole level. A client's state is identified
/// by the inputs that it has received. That merges fewer states than ``Explorer`` does, but cannot overlook a
/// property of a machine.
struct MultiExplorer {
    struct Bounds: Sendable {
        /// The indices of the paths that each contender acquires. Each contender has its own client.
        var locks: [[Int]]
        /// The number of contenders that have joined their queues, in order, before the search starts.
        var queued: Int
        var breaks = 0
        var cancellations = 0
        var deletions = 0
        var reloads = 0
        var replayFaults = ReplayFault.allCases
        var injectedBugs = InjectedMultiLockBugs.none
        var kinds = Set(MultiWorld.Violation.Kind.allCases)
    }

    struct Outcome: Sendable {
        var states = 0
        var violation: MultiWorld.Violation?
        /// The steps that lead to the violation.
        var trace = ""
    }

    private var world: MultiWorld
    /// For each client, a hash of all its inputs in order.
    private var histories: [Int]
    private var path: [MultiWorld.Step] = []

    static func explore(_ bounds: Bounds) async -> Outcome { await Background.run { search(bounds) } }

    private static func search(_ bounds: Bounds) -> Outcome {
        let first = MultiExplorer(bounds)
        var visited = FingerprintSet()
        var stack = [first]
        while var state = stack.popLast() {
            let steps = state.world.steps
            if steps.isEmpty { state.world.checkEnd() }
            if let violation = state.world.violation {
                return Outcome(states: visited.count, violation: violation, trace: first.trace(state.path))
            }
            for step in steps + state.world.faults {
                var next = state
                next.take(step)
                if visited.insert(next.fingerprint) || next.world.violation != nil { stack.append(next) }
            }
        }
        return Outcome(states: visited.count)
    }

    private init(_ bounds: Bounds) {
        var setting = MultiWorld.Setting(clients: bounds.locks.count, groups: 0, singles: 0)
        setting.paths = (bounds.locks.joined().max() ?? 0) + 1
        setting.breaks = bounds.breaks
        setting.cancellations = bounds.cancellations
        setting.deletions = bounds.deletions
        setting.reloads = bounds.reloads
        setting.replayFaults = bounds.replayFaults
        setting.injectedBugs = bounds.injectedBugs
        setting.kinds = bounds.kinds
        world = MultiWorld(setting, seed: 1)
        histories = bounds.locks.map { _ in 0 }

        let paths = world.paths
        for path in paths where world.tree.nodes[path] == nil {
            world.write(.create(path, data: ParentData.empty, mode: .persistent, acl: [.open]), session: 0, origin: nil)
        }
        applyLog()
        world.contenders = bounds.locks.enumerated().map { client, locks in
            MultiWorld.Contender(client: client, paths: locks.map { paths[$0] }, rounds: 1)
        }
        for number in 0..<bounds.queued {
            take(.enter(number))
            while let next = world.steps.first(where: { $0 == .serve(number) || $0 == .deliver(number) }) { take(next) }
        }
        path = []
    }

    private mutating func take(_ step: MultiWorld.Step) {
        recordInput(step)
        path.append(step)
        world.take(step)
        applyLog()
    }

    private mutating func applyLog() {
        for client in world.servers.indices {
            while world.servers[client].applied < world.log.count { world.apply(client) }
        }
        world.trim()
    }

    private func trace(_ steps: [MultiWorld.Step]) -> String {
        var state = self
        state.world.trace = []
        for step in steps { state.take(step) }
        return (state.world.trace ?? []).joined(separator: "\n")
    }

    // MARK: Fingerprints

    private mutating func recordInput(_ step: MultiWorld.Step) {
        var hasher = Hasher()
        let client: Int
        switch step {
        case .serve, .apply, .straggle, .expire, .delete, .reap, .cleanUpKeys: return
        case .deliver(let number):
            client = number
            Self.add(world.clients[number].toClient[0], to: &hasher)
        // A client cannot tell a restart from any other loss of its connection.
        case .reload(let number, _, _), .cut(let number), .noticeTakeover(let number):
            guard world.clients[number].isConnected else { return }
            client = number
            hasher.combine(MultiWorld.Step.cut(number))
        case .pause(let actor, _):
            client = world.actors[actor].client
            hasher.combine(step)
        case .enter(let number):
            client = number
            hasher.combine(step)
            // The number of the attempt is part of its UUID.
            hasher.combine(world.actors.count)
        case .endBody(let number), .giveUp(let number), .reconnect(let number), .renew(let number), .lapse(let number):
            client = number
            hasher.combine(step)
        }
        hasher.combine(histories[client])
        histories[client] = hasher.finalize()
    }

    /// A response belongs to the oldest outstanding request, which follows from the client's earlier inputs.
    private static func add(_ packet: MultiPacket, to hasher: inout Hasher) {
        switch packet {
        case .event(let event): hasher.combine(event)
        case .response(_, .failure(let error), _): hasher.combine(error)
        case .response(_, .success(.children(let names, _)), _): hasher.combine(Set(names))
        case .response(_, .success(.data(let data, let stat)), _):
            hasher.combine(data)
            hasher.combine(stat.version)
        case .response(_, .success(let reply), _): hasher.combine(reply)
        }
    }

    private var fingerprint: UInt64 {
        var hasher = Hasher()
        let budget = world.budget
        hasher.combine([budget.breaks, budget.cancellations, budget.deletions, budget.reloads])
        hasher.combine(histories)
        hasher.combine(world.deletedExternally)
        hasher.combine(world.tree)
        for (client, server) in zip(world.clients, world.servers) {
            // A server's tree differs from the leader's only in the znodes that it omits or has lost.
            hasher.combine(server.tree.nodes.count)
            for path in world.paths { hasher.combine(server.tree.nodes[path]?.children) }
            hasher.combine(server.tree.ephemerals)
            hasher.combine(server.watches)
            hasher.combine(client.toServer.count)
            hasher.combine(client.stragglers.count)
            hasher.combine(client.toClient.count)
            for packet in client.toClient { Self.add(packet, to: &hasher) }
            // The last zxid decides which watches fire after a reconnect.
            if !client.isConnected || budget.breaks + budget.reloads > 0 { hasher.combine(client.lastZxid) }
        }
        return UInt64(truncatingIfNeeded: hasher.finalize())
    }
}
