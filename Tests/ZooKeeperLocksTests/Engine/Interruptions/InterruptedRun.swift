import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// One case of the sweep, on its own ensemble.
///
/// Another client holds the lock first, if the case is contended. The call starts, followed by a waiter of its own client
/// and one of the other client. The holders then finish in turn, until the call's client sends the request at which its
/// connection stalls. The call is interrupted, the waiters proceed as far as they can, and the connection recovers.
final class InterruptedRun: Sendable {
    struct Fault: Sendable {
        enum Interruption: CaseIterable { case cancellation, timeout }
        enum Recovery: CaseIterable { case resume, reconnect }

        /// The index of the request, among all that the call's client sends during the call.
        let request: Int
        let withheld: InterceptedEnsemble.Direction
        let interruption: Interruption
        let recovery: Recovery

        static func all(at request: Int) -> [Fault] {
            InterceptedEnsemble.Direction.allCases.flatMap { withheld in
                Interruption.allCases.flatMap { interruption in
                    Recovery.allCases.map {
                        Fault(request: request, withheld: withheld, interruption: interruption, recovery: $0)
                    }
                }
            }
        }
    }

    struct Case: Sendable, CustomStringConvertible {
        let call: SweptCall
        let isContended: Bool
        var fault: Fault?

        var description: String {
            let contention = isContended ? "contended" : "free"
            guard let fault else { return "\(call.name), \(contention), without a fault" }
            return "\(call.name), \(contention): \(fault.withheld) withheld from request \(fault.request), "
                + "then \(fault.interruption) and \(fault.recovery)"
        }
    }

    struct Summary {
        var requests = 0
        var wasInterrupted = false
        /// Whether the call's timeout passed before the connection stalled.
        var wasTooSlow = false
    }

    private typealias Outcome = Promise<Result<Void, any Error>>

    /// How long an interrupted call gets to end before its connection recovers. That covers a check of its outcome and two
    /// releases. Some calls, such as a downgrade, wait for the recovery.
    private static let patience = Contender.cleanupTimeout * 3.5

    private let sweptCase: Case
    private let timeout: Duration?
    private let ensemble = InterceptedEnsemble()
    private let ledger = HolderLedger()
    private let executor = CountingExecutor()
    private let summary = Locked(Summary())
    /// Resolves when nothing is left to do, which ends the participants that run until they are stopped.
    private let isQuiet = Promise<Void>()

    private init(_ sweptCase: Case, timeout: Duration?) {
        self.sweptCase = sweptCase
        self.timeout = timeout
    }

    /// Runs the case, and repeats it with a longer timeout for as long as the machine is too slow for that.
    static func perform(_ sweptCase: Case) async throws -> Summary {
        var timeout: Duration? = sweptCase.fault?.interruption == .timeout ? .milliseconds(400) : nil
        while true {
            let summary = try await InterruptedRun(sweptCase, timeout: timeout).run()
            guard summary.wasTooSlow else { return summary }
            timeout = timeout.map { $0 * 2 }
        }
    }

    private func run() async throws -> Summary {
        var configuration = MemoryEnsemble.testConfiguration
        // Calls without a timeout of their own end at the request timeout.
        if let timeout { configuration.requestTimeout = timeout }
        try await ensemble.with { remote, remoteRequests in
            remoteRequests.setRule { [executor] _ in
                executor.activity.add()
                return .forward
            }
            try await ensemble.with(configuration) { local, localRequests in
                do {
                    try await conduct(local: local, localRequests, remote: remote)
                } catch {
                    ledger.violations.append("\(error)")
                }
                isQuiet.resolve(())
                ledger.finishAllBodiesFromNowOn()
                localRequests.resume()
                await ensemble.endStalls()
            }
        }
        for violation in ledger.violations.all { Issue.record("\(sweptCase): \(violation)") }
        return summary.withLock { $0 }
    }

    private func conduct(
        local: ZooKeeperClient, _ interceptor: InterceptedEnsemble.Interceptor, remote: ZooKeeperClient
    ) async throws {
        let call = sweptCase.call
        try await call.prepare(participant(.earlierHolder, remote))
        var rivals: [Outcome] = []
        if sweptCase.isContended {
            rivals.append(await start(call.earlierHolder ?? call.rival, as: .earlierHolder, remote).outcome)
        }

        let begin = ContinuousClock.now
        arm(interceptor, of: local, since: begin)
        let (task, outcome) = await start(call.call, as: .caller, local)
        rivals.append(await start(call.rival, as: .localWaiter, local).outcome)
        rivals.append(await start(call.rival, as: .remoteWaiter, remote).outcome)
        try await finishBodies { outcome.current != nil || summary.withLock(\.wasInterrupted) }
        interceptor.resume()

        if let fault = sweptCase.fault, summary.withLock(\.wasInterrupted) {
            try await interrupt(task, outcome, by: fault.interruption)
            await recover(local, by: fault.recovery)
        } else if let timeout, .now - begin >= timeout {
            summary.withLock { $0.wasTooSlow = true }
        }
        try await finishBodies { ([outcome] + rivals).allSatisfy { $0.current != nil } }

        for rival in rivals { try await rival.value().get() }
        let result = await outcome.value()
        if sweptCase.fault == nil { try result.get() }
        try await call.checkOutcome(result, remote)
        try await checkEnd(local: local, remote: remote)
    }

    // MARK: Steps

    private func participant(_ role: Participant.Role, _ client: ZooKeeperClient) -> Participant {
        Participant(
            role: role, client: client, timeout: role == .caller ? timeout : nil, ledger: ledger, isQuiet: isQuiet)
    }

    /// Starts a participant, and lets it proceed as far as it can.
    private func start(
        _ step: @escaping SweptCall.Step, as role: Participant.Role, _ client: ZooKeeperClient
    ) async -> (task: Task<Void, Never>, outcome: Outcome) {
        let outcome = Outcome()
        let participant = participant(role, client)
        let task = Task(executorPreference: executor) {
            do {
                try await step(participant)
                outcome.resolve(.success(()))
            } catch {
                outcome.resolve(.failure(error))
            }
        }
        await settle()
        return (task, outcome)
    }

    /// Counts the client's requests, and stalls its connection at that of the fault.
    private func arm(
        _ interceptor: InterceptedEnsemble.Interceptor, of client: ZooKeeperClient, since begin: ContinuousClock.Instant
    ) {
        interceptor.setRule { [self] _ in
            executor.activity.add()
            summary.withLock { summary in
                if let fault = sweptCase.fault, fault.request == summary.requests {
                    ensemble.stall(fault.withheld, of: client)
                    summary.wasInterrupted = true
                    if let timeout { summary.wasTooSlow = .now - begin >= timeout }
                }
                summary.requests += 1
            }
            return .forward
        }
    }

    private func interrupt(_ task: Task<Void, Never>, _ outcome: Outcome, by interruption: Fault.Interruption)
        async throws
    {
        switch interruption {
        case .cancellation: task.cancel()
        case .timeout: await waitForTimers(dueWithin: timeout ?? .zero)
        }
        await settle()
        // A timeout does not end a body, and neither does every cancellation.
        ledger.finishBodies(of: .caller)
        _ = try? await within(Self.patience) { await outcome.valueUnlessCancelled() }
        await settle()

        // The waiters keep what they are granted until the recovery, so that an overlap shows.
        ledger.finishBodies(of: .earlierHolder)
        await settle()
    }

    private func recover(_ client: ZooKeeperClient, by recovery: Fault.Recovery) async {
        switch recovery {
        case .resume: await ensemble.endStalls()
        case .reconnect: await ensemble.reconnect(client)
        }
        await settle()
    }

    /// Ends the running bodies, and then their successors, until `isDone`.
    private func finishBodies(until isDone: () -> Bool) async throws {
        try await waitUntil(every: .milliseconds(20)) {
            while !isDone() {
                guard ledger.finishBodies() else {
                    isQuiet.resolve(())
                    await settle()
                    return isDone()
                }
                await settle()
            }
            return true
        }
    }

    /// Waits until the participants and the servers have nothing to do.
    ///
    /// The library's unstructured tasks run on the global executor, so this gives them a few turns.
    private func settle() async {
        var idleRounds = 0
        while idleRounds < 3 {
            let before = executor.activity.value
            await executor.flush()
            await ensemble.flush()
            await Task.yield()
            idleRounds = executor.activity.value == before ? idleRounds + 1 : 0
        }
    }

    // MARK: Final checks

    /// Checks that no ephemeral znode remains, that both clients can take the lock, and that no work was repeated.
    private func checkEnd(local: ZooKeeperClient, remote: ZooKeeperClient) async throws {
        try await waitUntil(every: .milliseconds(20)) { try await remote.ephemeralNodes(under: .root).isEmpty }

        ledger.finishAllBodiesFromNowOn()
        try await within(.seconds(120)) { [self] in
            try await sweptCase.call.rival(participant(.localWaiter, local))
            try await sweptCase.call.rival(participant(.remoteWaiter, remote))
        }
        if ledger.completions > sweptCase.call.maximumCompletions {
            ledger.violations.append("the work was completed \(ledger.completions) times")
        }
    }
}
