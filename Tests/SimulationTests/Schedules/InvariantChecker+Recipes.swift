import ZooKeeper

@testable import ZooKeeperLocks

extension QueueMachine {
    /// The claim that a holder acts under. A writer stops writing as soon as it requests a downgrade, even before the
    /// response arrives.
    var effectiveClaim: Claim { replacement == nil ? policy.claim : .read }
}

/// The recipes' rules for which contenders may hold the lock together, implemented independently of the production
/// code.
extension World {
    func mayHoldTogether(_ numbers: [Int]) -> Bool {
        guard numbers.count > 1 else { return true }
        let claims = numbers.map { contenders[$0].machine.effectiveClaim }
        switch setting.recipe {
        case .mutex: return false
        case .readWrite: return claims.allSatisfy { $0 == .read }
        case .semaphore(let permits, _): return claims.reduce(0) { $0 + count($1) } <= permits
        }
    }

    private func count(_ claim: Claim) -> Int {
        if case .permits(let count) = claim { count } else { 0 }
    }

    /// Returns a contender in `ahead` that conflicts with `policy`, or `nil` if there is none.
    func blocker(of policy: QueuePolicy, _ ahead: some Collection<ContenderName>) -> ContenderName? {
        switch policy.claim {
        case .exclusive, .write: return ahead.first
        case .read: return ahead.first { $0.claim != .read }
        case .permits(let own):
            let taken = ahead.reduce(0) { $0 + count($1.claim) }
            return taken + own <= policy.permits ?? 0 ? nil : ahead.first
        }
    }

    /// Checks that a waiter is granted the lock promptly once no contender ahead of it conflicts with it.
    mutating func checkPromptGrants() {
        guard let latest = setting.maxGrantDelay else { return }
        var current: [String: Int64] = [:]
        for (index, name) in checker.queue.enumerated() {
            guard
                let contender = contenders.first(where: { contender in
                    !contender.hasEnded && contender.departure == nil && contender.machine.exitReason == nil
                        && !contender.isInBody && !contender.hasEndedBody
                        && contender.uuids.last.map { name.belongs(to: $0) } ?? false
                }), blocker(of: contender.machine.policy, checker.queue[..<index]) == nil
            else { continue }
            let since = checker.eligibleSince[name.string] ?? now
            current[name.string] = since
            if now - since > latest {
                checker.report(
                    "c\(contender.number) has been eligible since \(since) ms, but is still waiting at \(now) ms")
            }
        }
        checker.eligibleSince = current
    }
}
