import Foundation
import TestSupport
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperTestKit

/// An in-memory ensemble in which a test can observe, delay and reject the requests of a client.
struct InterceptedEnsemble {
    /// Decides what happens to the requests of one client.
    final class Interceptor: Sendable {
        enum Verdict {
            case forward
            case reject(ZooKeeperError.Code)
            /// Holds this request and all later ones until ``resume()``.
            case pause
            /// Reports an unknown outcome without forwarding the request.
            case lose
            /// Forwards the request, but reports an unknown outcome.
            case loseResponse
        }

        private struct State {
            var rule: @Sendable (Request) -> Verdict = { _ in .forward }
            var held: [(request: Request, forward: @Sendable () -> Void)]?
            var resumptionCount = 0
        }

        private let state = Locked(State())

        /// The requests that have not been forwarded because of a pause.
        var held: [Request] { state.withLock { $0.held?.map(\.request) ?? [] } }

        func setRule(_ rule: @escaping @Sendable (Request) -> Verdict) { state.withLock { $0.rule = rule } }

        /// Forwards the held requests in order, and replaces the rule.
        func resume(_ rule: @escaping @Sendable (Request) -> Verdict = { _ in .forward }) {
            state.withLock { state in
                state.rule = rule
                state.resumptionCount += 1
                for entry in state.held.take() ?? [] { entry.forward() }
            }
        }

        /// Reports an unknown outcome for the next request that changes a znode, and pauses all later requests.
        func pauseAfterLosingNextWrite(isExecuted: Bool) {
            let isLost = Locked(false)
            resume { request in
                if isLost.withLock({ $0 }) { return .pause }
                guard request.changesZnodes else { return .forward }
                isLost.withLock { $0 = true }
                return isExecuted ? .loseResponse : .lose
            }
        }

        fileprivate func submit(_ request: Request, _ id: RequestID, to transport: MemoryTransport) -> TransportError? {
            let (rule, resumptionCount) = state.withLock { ($0.rule, $0.resumptionCount) }
            switch rule(request) {
            case .reject(let code): return TransportError(code: code, mayBeExecuted: false)
            case .lose: return TransportError(code: .connectionLost, mayBeExecuted: true)
            case .loseResponse:
                _ = transport.submit(request, .unassigned)
                return TransportError(code: .connectionLost, mayBeExecuted: true)
            case .pause:
                // If the test has resumed meanwhile, nothing would end this pause.
                let isPaused = state.withLock { state in
                    guard state.resumptionCount == resumptionCount else { return false }
                    state.held = state.held ?? []
                    return true
                }
                guard isPaused else { return submit(request, id, to: transport) }
            case .forward: break
            }
            let forward: @Sendable () -> Void = { _ = transport.submit(request, id) }
            state.withLock { state in
                if state.held == nil { forward() } else { state.held?.append((request, forward)) }
            }
            return nil
        }
    }

    private final class InterceptingTransport: Transport {
        let inner: MemoryTransport
        let interceptor: Interceptor

        init(_ inner: MemoryTransport, _ interceptor: Interceptor) {
            (self.inner, self.interceptor) = (inner, interceptor)
        }

        func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
            try inner.open(timeout: timeout, for: session)
        }

        func submit(_ request: Request, _ id: RequestID) -> TransportError? {
            interceptor.submit(request, id, to: inner)
        }

        func close() { inner.close() }
    }

    /// One direction of a client's connection.
    enum Direction: CaseIterable {
        case requests, responsesAndEvents
    }

    private let runtime: MemoryRuntime

    /// - Parameter tick: The tick time in milliseconds.
    init(tick: Int64 = 30_000, deletesContainers: Bool = true) {
        var model = EnsembleModel.Configuration()
        if !deletesContainers { model.containerCheckInterval = 86_400_000 }
        model.tick = tick
        // A job does not run if the servers' clock is far behind.
        model.startTime = Int64(Date.now.timeIntervalSince1970 * 1000)
        runtime = MemoryRuntime(model)
    }

    /// Makes an existing path look as if it had already had `count` children.
    func age(_ path: NodePath, to count: Int32) async { await runtime.value { $0.age(path, to: count) } }

    /// Leaves an existing znode out of all listings, as the servers' replay bug does.
    func omit(_ node: NodePath) async { await runtime.value { $0.omit(node) } }

    /// Reads a znode through a client of its own.
    func stat(of path: NodePath) async throws -> Stat? {
        var stat: Stat?
        try await with { client, _ in stat = try await client.exists(path) }
        return stat
    }

    var watchCount: Int {
        get async { await runtime.value { $0.model.members.values.reduce(0) { $0 + $1.watches.count } } }
    }

    func disconnect(_ client: ZooKeeperClient) async {
        guard let session = client.currentSession else { return }
        _ = await runtime.value { $0.disconnect(session) }
    }

    /// Replaces the client's connection with a new one.
    func reconnect(_ client: ZooKeeperClient) async {
        guard let session = client.currentSession else { return }
        _ = await runtime.value { $0.disconnect(session) && $0.reconnect(session) }
    }

    /// Withholds the messages that the client's current connection carries in one direction. If a rule calls this method,
    /// that includes the rule's request or its response.
    func stall(_ direction: Direction, of client: ZooKeeperClient) {
        runtime.schedule { state in
            guard let connection = client.currentSession.flatMap(state.connection) else { return }
            state.stalledLinks.insert(direction == .requests ? .toMember(connection) : .toClient(connection))
        }
    }

    /// Delivers the withheld messages in order.
    func endStalls() async { await runtime.value { $0.stalledLinks = [] } }

    /// Waits until the servers have handled everything that was sent so far, and the sessions have been notified.
    func flush() async { await runtime.value { _ in } }

    func with(
        _ configuration: ZooKeeperClient.Configuration = MemoryEnsemble.testConfiguration,
        _ body: (ZooKeeperClient, Interceptor) async throws -> Void
    ) async throws {
        let interceptor = Interceptor()
        let client = try await ZooKeeperClient.connect(configuration) { [runtime] in
            InterceptingTransport(MemoryTransport(runtime, root: .root), interceptor)
        }
        do {
            try await body(client, interceptor)
        } catch {
            await client.close()
            throw error
        }
        await client.close()
    }
}

extension Request {
    /// The writes and checks that the request consists of.
    var operations: [Transaction.Operation] {
        switch self {
        case .create(let path, let data, let mode, let acl): [.create(path, data: data, mode: mode, acl: acl)]
        case .delete(let path, let version): [.delete(path, version: version)]
        case .commit(let operations): operations
        default: []
        }
    }

    var changesZnodes: Bool {
        guard case .commit(let operations) = self else { return isWrite }
        return operations.contains { if case .check = $0 { false } else { true } }
    }

    /// The number of contenders' znodes that the request creates.
    var entryCount: Int {
        let queues = operations.compactMap { operation -> NodePath? in
            guard case .create(let path, let data, let mode, _) = operation else { return nil }
            return mode == .ephemeralSequential || mode == .ephemeral && !data.isEmpty && deletes(path)
                ? path.parent : nil
        }
        return Set(queues).count
    }

    /// Whether the request reads or writes the znode of a ``RunOnce``.
    var concernsResult: Bool { ([path] + operations.map(\.path)).contains { $0?.name == "result" } }

    func deletesAtAnyVersion(_ path: NodePath) -> Bool {
        operations.contains { if case .delete(path, _) = $0 { true } else { false } }
    }

    func deletes(_ path: NodePath) -> Bool { operations.contains(.delete(path, version: nil)) }
}
