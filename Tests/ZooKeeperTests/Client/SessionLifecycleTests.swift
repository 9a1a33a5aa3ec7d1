import Testing

@testable import ZooKeeper

/// A session is represented by the number of its attempt, and a waiter by its position among all calls.
private typealias Lifecycle = SessionLifecycle<Int, Int>

private let denied = ZooKeeperError(.authenticationFailed, operation: "connect")

/// Performs the machine's actions, and checks them against what has happened so far.
private struct Client {
    enum Step {
        case opened(Int), openFailed(Int), connected(Int), responded(Int), disconnected(Int), expired(Int), rejected(
            Int)
        case call, close
    }

    var machine = Lifecycle(credentials: [])
    var problems: [String] = []
    private var steps: [Step] = []
    private var state = SessionState.connecting
    private var lastAttempt = 0
    private var (available, responded, ended) = (Set<Int>(), Set<Int>(), Set<Int>())
    private var waiting: [Int] = []
    private var isRejected = false
    private var connectResult: Bool?

    /// Takes the steps in every order that keeps the order within each thread, and returns the number of orders.
    func explore(_ threads: [ArraySlice<Step>]) throws -> Int {
        if !problems.isEmpty { try #require(problems == [], "after \(steps)") }
        var count = 0
        for (index, thread) in threads.enumerated() {
            guard let step = thread.first, event(for: step)?.attempt ?? 0 <= lastAttempt else { continue }
            var (next, rest) = (self, threads)
            next.take(rest[index].removeFirst())
            count += try next.explore(rest)
        }
        return max(count, 1)
    }

    private func event(for step: Step) -> (event: Lifecycle.Event, attempt: Int)? {
        switch step {
        case .opened(let number): (.opened(number), number)
        case .openFailed(let number): (.openFailed(.threadShortage, isTransient: true), number)
        case .connected(let number): (.connected(number), number)
        case .responded(let number): (.responded(number), number)
        case .disconnected(let number): (.disconnected(number, hadResponse: responded.contains(number)), number)
        case .expired(let number): (.expired(number), number)
        case .rejected(let number): (.rejected(number, denied, inHandshake: false), number)
        case .call, .close: nil
        }
    }

    private mutating func take(_ step: Step) {
        steps.append(step)
        let previous = machine.session
        var (actions, expectedCloses): ([Lifecycle.Action], [Int]) = ([], [])
        if let (event, attempt) = event(for: step) {
            actions = machine.handle(event, of: attempt)
            guard state != .closed, !ended.contains(attempt) else {
                return check(actions.isEmpty && machine.session == previous, "a stale event had an effect")
            }
        }
        var (expectedState, expectedResult) = (state, connectResult)
        switch step {
        case .opened(let number): available.insert(number)
        case .openFailed(let number): ended.insert(number)
        case .connected(let number) where responded.contains(number): expectedState = .connected
        case .connected(let number):
            check(actions.contains { if case .verify(number, number) = $0 { true } else { false } }, "not verified")
        case .responded(let number):
            available.insert(number)
            responded.insert(number)
            (isRejected, expectedState, expectedResult) = (false, .connected, connectResult ?? true)
        case .disconnected: expectedState = .suspended
        case .expired(let number):
            ended.insert(number)
            expectedState = .connecting
        case .rejected(let number):
            ended.insert(number)
            if responded.contains(number) { expectedCloses = [number] } else { isRejected = true }
            (expectedState, expectedResult) = (.authenticationFailed, connectResult ?? false)
        case .call:
            if let result = machine.immediateResult { return check(result) }
            waiting.append(steps.count)
            _ = machine.addWaiter(steps.count)
        case .close:
            expectedCloses = session.map { [$0] } ?? []
            (state, expectedState, expectedResult) = (.closed, .closed, connectResult ?? false)
            actions = machine.close()
        }
        let closes = actions.compactMap { perform($0) }
        check(closes == expectedCloses, "wrong sessions were closed")
        check(state == expectedState && connectResult == expectedResult, "wrong state or result of connect")
        check(machine.session == session, "wrong current session")
        check(lastAttempt == ended.count, "not exactly one new attempt for each that has ended")
        check(waiting.isEmpty || session == nil && !isRejected && state != .closed, "a call waits needlessly")
    }

    private var session: Int? { state == .closed ? nil : available.subtracting(ended).first }

    /// Returns the session that the action closes.
    private mutating func perform(_ action: Lifecycle.Action) -> Int? {
        switch action {
        case .open(let attempt, _):
            lastAttempt += 1
            check(attempt == lastAttempt, "wrong attempt")
        case .resume(let waiters, let result):
            check(waiters == exchange(&waiting, with: []), "the waiters were not resumed once and in order")
            check(result)
        case .publish(let next): state = next
        case .finishConnect(let result): connectResult = connectResult ?? ((try? result.get()) != nil)
        case .close(let session), .closeOnServers(let session): return session
        default: break
        }
        return nil
    }

    private mutating func check(_ result: Result<Int, ZooKeeperError>) {
        switch result {
        case .success(let number): check(number == session, "a call received a stale session")
        case .failure(let error) where state == .closed: check(error.code == .closed, "wrong error after closing")
        case .failure(let error): check(session == nil && isRejected && error == denied, "a call failed needlessly")
        }
    }

    private mutating func check(_ condition: Bool, _ problem: String) { if !condition { problems.append(problem) } }
}

@Suite struct SessionLifecycleTests {
    @Test(arguments: [false, true])
    func sessionIsHandledCorrectlyInEveryOrder(expires: Bool) throws {
        let orders = try Client().explore([
            [.opened(0)], [.connected(0), .responded(0), .disconnected(0), .connected(0)],
            [expires ? .expired(0) : .rejected(0)], [.call, .call], [.close],
        ])
        #expect(orders == 7560)
    }

    @Test func lateEventsDoNotAffectTheNextSessionInAnyOrder() throws {
        let orders = try Client().explore([
            [.opened(0)], [.responded(0)], [.rejected(0)], [.opened(1)], [.responded(1)], [.rejected(1)], [.call],
            [.close],
        ])
        #expect(orders > 5000)
    }

    @Test func failedAttemptIsRepeatedInEveryOrder() throws {
        let orders = try Client().explore([
            [.openFailed(0)], [.opened(1)], [.responded(1)], [.rejected(1)], [.call, .call], [.close],
        ])
        #expect(orders > 500)
    }

    /// Returns the delay before each new attempt, in milliseconds.
    private func delays(after events: [Lifecycle.Event]) -> [Int64] {
        var (machine, delays) = (Lifecycle(credentials: []), [Int64]())
        for event in events {
            for case .open(_, let delay) in machine.handle(event, of: delays.count) {
                delays.append(delay.milliseconds)
            }
        }
        return delays
    }

    @Test func attemptsBackOffUntilAServerResponds() {
        let failure = Lifecycle.Event.openFailed(.threadShortage, isTransient: false)
        let rejection = Lifecycle.Event.rejected(0, denied, inHandshake: true)
        let failures = Array(repeating: failure, count: 7) + [.expired(0), failure]
        #expect(delays(after: failures) == [100, 200, 400, 800, 1600, 3200, 5000, 0, 100])
        let rejections = Array(repeating: rejection, count: 5) + [.responded(0), rejection]
        #expect(delays(after: rejections) == [1000, 2000, 4000, 8000, 8000, 1000])
        let losses = Array(repeating: Lifecycle.Event.disconnected(0, hadResponse: false), count: 10)
        #expect(delays(after: losses + [.expired(0)]) == [1000])
        #expect(delays(after: losses + [.disconnected(0, hadResponse: true), .expired(0)]) == [0])
    }

    /// Returns the names of the actions for the last event.
    private func actions(after events: [Lifecycle.Event]) -> [String?] {
        var machine = Lifecycle(credentials: [])
        return events.map { machine.handle($0, of: 0) }.last?.map { Mirror(reflecting: $0).children.first?.label } ?? []
    }

    @Test func reconnectsAreDelayedAfterTenConnectionsWithoutAResponse() {
        let losses = [9, 10, 11].map {
            Array(repeating: Lifecycle.Event.disconnected(0, hadResponse: false), count: $0)
        }
        #expect(actions(after: losses[0]) == ["publish", "beginOutage"])
        #expect(actions(after: losses[1]) == ["publish", "checkAuthentication", "delayReconnect", "beginOutage"])
        #expect(actions(after: losses[2]) == ["publish", "delayReconnect", "beginOutage"])
        #expect(actions(after: [.responded(0)] + losses[2] + [.connected(0)]) == ["endOutage", "publish"])
    }

    @Test(arguments: [false, true]) func kindOfFailureDecidesItsConsequences(flag: Bool) {
        #expect(actions(after: [.openFailed(.threadShortage, isTransient: flag)]).contains("finishConnect") != flag)
        let rejection = actions(after: [.responded(0), .rejected(0, denied, inHandshake: flag)])
        #expect(rejection.contains("closeOnServers") != flag)
    }

    @Test func callsWaitIfTheNextSessionMaySucceed() {
        var machine = Lifecycle(credentials: [])
        machine.credentials.accept(.digest(user: "shop", password: "secret"))
        machine.credentials.offer(Credential(scheme: "unknown", data: [1]))
        _ = machine.handle(.rejected(0, denied, inHandshake: false), of: 0)
        #expect(machine.immediateResult == nil && machine.credentials.accepted.isEmpty)
        _ = machine.handle(.rejected(1, ZooKeeperError(.notZooKeeper, operation: "connect"), inHandshake: false), of: 1)
        #expect(machine.immediateResult == nil)
    }

    @Test func offeredCredentialIsPresentedOnlyWhileServersRequireAuthentication() {
        var machine = Lifecycle(credentials: [])
        let credential = Credential.digest(user: "shop", password: "secret")
        machine.credentials.offer(credential)
        #expect(machine.credentialsForNewSession.isEmpty)
        let required = ZooKeeperError(.authenticationRequired, operation: "connect")
        _ = machine.handle(.rejected(0, required, inHandshake: false), of: 0)
        #expect(machine.credentialsForNewSession == [credential] && machine.immediateResult == nil)
        machine.credentials.withdraw(credential)
        #expect(machine.credentialsForNewSession.isEmpty && machine.immediateResult == .failure(required))
    }
}
