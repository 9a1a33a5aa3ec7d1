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

    /// How long an interrupted call gets to end before its connection recovers. That covers a check of its outcome and two
    /// releases. Some calls, such as a downgrade, wait for the recovery.
    private static let patience = Contender.cleanupTimeout * 3.5

    private let sweptCase: Case
    private let timeout: Duration?
    private let group = ParticipantGroup()
    private let summary = Locked(Summary())

    private var ensemble: InterceptedEnsemble { group.ensemble }
    private var ledger: HolderLedger { group.ledger }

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
            group.observe(remoteRequests)
            try await ensemble.with(configuration) { local, localRequests in
                do {
                    try await conduct(local: local, localRequests, remote: remote)
                } catch {
                    ledger.violations.append("\(error)")
                }
                group.letAllFinish()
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
        try await call.prepare(group.participant(.earlierHolder, remote))
        var rivals: [ParticipantGroup.Outcome] = []
        if sweptCase.isContended {
            rivals.append(await group.start(call.earlierHolder ?? call.rival, as: .earlierHolder, remote).outcome)
        }

        let begin = ContinuousClock.now
        arm(interceptor, of: local, since: begin)
        let (task, outcome) = await group.start(call.call, as: .caller, local, timeout: timeout)
        rivals.append(await group.start(call.rival, as: .localWaiter, local).outcome)
        rivals.append(await group.start(call.rival, as: .remoteWaiter, remote).outcome)
        try await group.finishBodies { outcome.current != nil || summary.withLock(\.wasInterrupted) }
        interceptor.resume()

        if let fault = sweptCase.fault, summary.withLock(\.wasInterrupted) {
            try await interrupt(task, outcome, by: fault.interruption)
            await recover(local, by: fault.recovery)
        } else if let timeout, .now - begin >= timeout {
            summary.withLock { $0.wasTooSlow = true }
        }
        try await group.finishBodies { ([outcome] + rivals).allSatisfy { $0.current != nil } }

        for rival in rivals { try await rival.value().get() }
        let result = await outcome.value()
        if sweptCase.fault == nil { try result.get() }
        try await call.checkOutcome(result, remote)
        try await checkEnd(local: local, remote: remote)
    }

    // MARK: Steps

    /// Counts the client's requests, and stalls its connection at that of the fault.
    private func arm(
        _ interceptor: InterceptedEnsemble.Interceptor, of client: ZooKeeperClient, since begin: ContinuousClock.Instant
    ) {
        interceptor.setRule { [self] _ in
            group.recordActivity()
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

    private func interrupt(
        _ task: Task<Void, Never>, _ outcome: ParticipantGroup.Outcome, by interruption: Fault.Interruption
    )
        async throws
    {
        switch interruption {
        case .cancellation: await task.cancelFromLockedTask()
        case .timeout: await waitForTimers(dueWithin: timeout ?? .zero)
        }
        await group.settle()
        // A timeout does not end a body, and neither does every cancellation.
        ledger.finishBodies(of: .caller)
        _ = try? await within(Self.patience) { await outcome.valueUnlessCancelled() }
        await group.settle()

        // The waiters keep what they are granted until the recovery, so that an overlap shows.
        ledger.finishBodies(of: .earlierHolder)
        await group.settle()
    }

    private func recover(_ client: ZooKeeperClient, by recovery: Fault.Recovery) async {
        switch recovery {
        case .resume: await ensemble.endStalls()
        case .reconnect: await ensemble.reconnect(client)
        }
        await group.settle()
    }

    // MARK: Final checks

    /// Checks that no ephemeral znode remains, that both clients can take the lock, and that no work was repeated.
    private func checkEnd(local: ZooKeeperClient, remote: ZooKeeperClient) async throws {
        try await waitUntil(every: .milliseconds(20)) { try await remote.ephemeralNodes(under: .root).isEmpty }

        ledger.finishAllBodiesFromNowOn()
        try await within(.seconds(120)) { [self] in
            try await sweptCase.call.rival(group.participant(.localWaiter, local))
            try await sweptCase.call.rival(group.participant(.remoteWaiter, remote))
        }
        if ledger.completions > sweptCase.call.maximumCompletions {
            ledger.violations.append("the work was completed \(ledger.completions) times")
        }
    }
}
