import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models `MachineDriver+Availability.swift`, with the production `AvailabilityCheck`.
extension World {
    struct Check {
        var machine: AvailabilityCheck
        /// Whether the true queue has, at any time since the call began, been a reason to reject it.
        var isJustified = false
    }

    static let turnRecord = Owner(host: "", pid: 0, entered: 0, takesTurns: true).data

    func takesTurns(_ number: Int) -> Bool { contenders[number].client < setting.turnClients }

    private func busyQueue(_ number: Int) -> AvailabilityCheck.History.Queue {
        .init(pathHash: 0, claim: contenders[number].machine.policy.claim)
    }

    mutating func enterUnlessBusy(_ number: Int) {
        let (client, machine) = (clients[contenders[number].client], contenders[number].machine)
        guard machine.onlyIfAvailable, client.availability.busyQueues.contains(busyQueue(number), at: uptime) else {
            return enter(number)
        }
        let check = AvailabilityCheck(paths: [Self.path], policy: machine.policy, acl: client.acl, stripes: nil)
        checks[number] = Check(machine: check)
        observeChecks()
        for query in check.queries { perform(.send(query), number) }
    }

    mutating func recordAvailability(_ number: Int, after action: QueueMachine.Action) {
        guard contenders[number].machine.onlyIfAvailable else { return }
        let (client, queue) = (contenders[number].client, busyQueue(number))
        let expiry = uptime + .milliseconds(setting.timeout)
        if case .grant = action { clients[client].availability.busyQueues.remove(queue) }
        if case .reportExit(.unavailable, _) = action {
            clients[client].availability.busyQueues.insert(queue, until: expiry)
        }
    }

    /// A contender that is alone and takes turns may be idle, and learns of a call only if that joins the queue.
    mutating func observeChecks() {
        for number in checks.keys
        where blocker(of: contenders[number].machine.policy, checker.queue) != nil
            || checker.queue.contains(where: \.isRenewer)
        {
            let owner = contenders.indices.first { checker.queue[0].string.hasPrefix("_c_c\($0)e") }
            if checker.queue.count > 1 || owner.map(takesTurns) != true { checks[number]?.isJustified = true }
        }
    }

    private mutating func perform(_ action: AvailabilityCheck.Action?, _ number: Int) {
        guard let action, let check = checks[number] else { return }
        guard !contenders[number].hasEnded else { return checks[number] = nil }
        note("the check of c\(number) -> \(action)")
        switch action {
        case .send(.barrier) where injectedBugs.checksWithoutBarrier:
            handle(.failure(RequestFailure(.nodeExists)), of: .barrier, number)
        case .send(.record(let queue, let position)) where injectedBugs.rejectsTriesBehindTurns:
            handle(.success(.data([], Stat())), of: .record(queue: queue, position), number)
        case .send(let query):
            submit(
                ServerRequest(check.machine.request(for: query)), for: .check(number, query), contenders[number].client)
        case .enter:
            checks[number] = nil
            enter(number)
        case .reject(let queue, let position):
            checks[number] = nil
            checker.rejectedTries += 1
            if !check.isJustified {
                checker.report("c\(number) is rejected at \(now) ms, although the lock may be idle")
            }
            post(number, .foundBusy(queue: queue, position))
        }
    }

    mutating func completeCheckRequest(_ request: Client.Request, _ result: RequestResult) {
        if !request.isAbandoned, case .check(let number, let query) = request.sender {
            handle(result, of: query, number)
        }
    }

    private mutating func handle(_ result: RequestResult, of query: AvailabilityCheck.Query, _ number: Int) {
        guard var machine = checks[number]?.machine else { return }
        let (client, now) = (contenders[number].client, uptime)
        let action: AvailabilityCheck.Action?
        if case .success(.children(let names, _)) = result {
            action = machine.handle(QueueListing(names), ofQueue: 0, clients[client].availability, at: now)
        } else {
            action = machine.handle(
                result, of: query, &clients[client].availability, until: now + .milliseconds(setting.timeout))
        }
        checks[number]?.machine = machine
        perform(action, number)
    }
}
