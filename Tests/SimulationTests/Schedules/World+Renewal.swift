import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models `PathRenewalDriver`, with the production `PathRenewal` and `RenewalSchedule`.
extension World {
    struct Renewal {
        var attempt: PathRenewal
        var start: Int64
        var origin: (czxid: Int64?, contender: Int)
        var waiters: [(contender: Int, entry: Int, step: Int)] = []
        /// Identifies the requests that are due or in flight.
        var round = 0
        var requests: [Request] = []
        var results: [Int: RequestResult] = [:]
    }

    mutating func renew(czxid: Int64?, for contender: Int, step: Int?) {
        let client = contenders[contender].client
        if clients[client].renewal == nil, step != nil || clients[client].renewalSchedule.isDue(Self.path, at: uptime) {
            startRenewal((czxid, contender), client)
        }
        guard let step else { return }
        recordUUID(of: contender)
        clients[client].renewal?.waiters.append((contender, contenders[contender].entry, step))
    }

    private mutating func startRenewal(_ origin: (czxid: Int64?, contender: Int), _ client: Int) {
        let attempt = PathRenewal(
            Self.path, czxid: origin.czxid, policy: contenders[origin.contender].machine.policy,
            contents: .init(acl: clients[client].acl), uuid: RandomUUID.text(0, UInt64(nextNumber())),
            limit: .milliseconds(3 * setting.timeout))
        let waiters = clients[client].renewal?.waiters ?? []
        clients[client].renewal = Renewal(attempt: attempt, start: now, origin: origin, waiters: waiters)
        perform(attempt.firstAction, client)
    }

    private mutating func perform(_ action: PathRenewal.Action, _ client: Int) {
        note("the renewal of client \(client) -> \(action)")
        guard var renewal = clients[client].renewal else { return }
        switch action {
        case .send(let requests, let pause):
            (renewal.round, renewal.requests, renewal.results) = (nextNumber(), requests, [:])
            clients[client].renewal = renewal
            eventQueue.add(.renewalRequests(client: client, round: renewal.round), at: now + pause.milliseconds)
        case .finish(let outcome):
            if case .created(let node) = renewal.attempt.renewer { postToLeftovers(client, .discarded(node, nil)) }
            if case .unknown(let prefix) = renewal.attempt.renewer { postToLeftovers(client, .abandoned(prefix, nil)) }
            if case .impossible(let text) = outcome {
                checker.report("client \(client) cannot renew the path: \(text)")
            }
            if outcome == .renewed { checker.renewals += 1 }
            _ = clients[client].renewalSchedule.record(outcome, of: Self.path, at: uptime)
            if outcome.isTemporary, !renewal.waiters.isEmpty {
                return startRenewal(renewal.origin, client)
            }
            clients[client].renewal = nil
            for (contender, entry, step) in renewal.waiters {
                post(contender, .renewal(queue: 0, .finished(step: step, .success(()))), of: entry)
            }
        }
    }

    mutating func sendRenewalRequests(_ client: Int, round: Int) {
        guard let renewal = clients[client].renewal, renewal.round == round else { return }
        for (index, request) in renewal.requests.enumerated() {
            submit(ServerRequest(request), for: .renewal(client: client, round: round, index: index), client)
        }
    }

    mutating func completeRenewalRequest(_ request: Client.Request, _ result: RequestResult) {
        guard !request.isAbandoned, case .renewal(let client, let round, let index) = request.sender,
            clients[client].renewal?.round == round
        else { return }
        clients[client].renewal?.results[index] = result
        guard var renewal = clients[client].renewal, renewal.results.count == renewal.requests.count else { return }
        if !renewal.waiters.isEmpty { renewal.attempt.isExhausted = true }
        let results = renewal.requests.indices.compactMap { renewal.results[$0] }
        let action = renewal.attempt.handle(results, elapsed: .milliseconds(now - renewal.start))
        renewal.waiters.removeAll { contenders[$0.contender].machine.exitReason != nil }
        clients[client].renewal = renewal
        for (contender, entry, _) in renewal.waiters {
            post(contender, renewal.attempt.position.map { .renewal(queue: 0, .blocked($0)) }, of: entry)
        }
        perform(action, client)
    }
}
