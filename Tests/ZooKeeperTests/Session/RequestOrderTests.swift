import TestSupport
import Testing
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

/// Random histories of submissions, responses, heartbeats, cancellations, timeouts and reconnects.
@Suite(.lightweight) struct RequestOrderTests {
    private static let payloads = [0, 1000, 300_000, 990_000].map { [UInt8](repeating: 0, count: $0) }

    private let transport = RecordingTransport()
    private let session: Session
    /// The call with the index *N* writes the version *N*.
    private var calls: [Task<RequestResult, Never>] = []
    private var completedCount = 0
    private var isUnrepeatable = false
    /// The calls that were started on a connection, and had not been sent when it was lost.
    private var stranded: Set<Int> = []
    /// The number of calls that were started before the transport began to reject requests.
    private var acceptedCount = 0

    init() throws { session = try .connected(over: transport) }

    private var inFlight: [(request: Request, id: RequestID)] {
        transport.requests.withLock { Array($0.dropFirst(completedCount)) }
    }

    private var sentNumbers: [Int] { transport.requests.withLock { $0.compactMap(\.request.number) } }

    /// Returns once the request has been sent, has been parked or has timed out.
    private mutating func submit(_ data: [UInt8], timesOut: Bool) async {
        let number = calls.count
        let request = Request.set(.root, data: data, version: Int32(number))
        let deadline = RequestDeadline.firm(after: timesOut ? .zero : Session.testTimeout)
        calls.append(
            Task { [session, isUnrepeatable] in
                await session.perform(request, deadline: deadline, isUnrepeatable: isUnrepeatable)
            })
        if timesOut {
            _ = await calls[number].value
            return
        }
        while sentNumbers.last != number, session.core.withLock({ $0.parked.last?.request.number }) != number {
            await Task.yield()
        }
    }

    private mutating func completeNext(with result: Result<Reply, TransportError> = .success(.done)) {
        guard let id = inFlight.first?.id else { return }
        completedCount += 1
        session.complete(id, result)
    }

    /// A transport rejects requests before it reports the end of its connection.
    private mutating func advanceOutage(failsAgain: Bool) {
        if transport.submitError.withLock({ $0 == nil }) {
            acceptedCount = calls.count
            return transport.submitError.withLock { $0 = TransportError(code: .connectionLost, mayBeExecuted: false) }
        }
        if session.connectionStatus == .connected {
            let error = TransportError(code: .connectionLost, mayBeExecuted: true)
            while !inFlight.isEmpty { completeNext(with: .failure(error)) }
            stranded.formUnion(Set(0..<acceptedCount).subtracting(sentNumbers))
            return session.connectionChanged(.disconnected)
        }
        if !failsAgain { transport.submitError.withLock { $0 = nil } }
        session.connectionChanged(.connected(sessionID: 1, timeout: Session.testTimeout, server: nil))
    }

    @Test(arguments: 1...UInt64(TestSelection.size(40, quick: 5)), [false, true])
    mutating func requestsReachTheTransportInOrderOrHaveAKnownOutcome(seed: UInt64, isUnrepeatable: Bool) async throws {
        self.isUnrepeatable = isUnrepeatable
        defer { session.end(.closed) }
        var random = SeededGenerator(seed: seed)
        var passingHeartbeats = 0
        for _ in 0..<400 {
            let data = try #require(Self.payloads.randomElement(using: &random))
            switch Int.random(in: 0..<20, using: &random) {
            case 0..<9: await submit(data, timesOut: false)
            // A timeout during the transport's rejection would be a race, in which the outcome counts as unknown.
            case 9 where !session.core.withLock({ $0.sendsRequests }): await submit(data, timesOut: true)
            case 10: calls.suffix(10).randomElement(using: &random)?.cancel()
            case 11, 12: advanceOutage(failsAgain: Int.random(in: 0..<4, using: &random) == 0)
            case 13, 14:
                let isConnected = transport.submitError.withLock { $0 == nil }
                let before = inFlight.count
                session.submitHeartbeat(checking: [.root]) { _ in }
                #expect(inFlight.count == before + (isConnected ? 1 : 0))
                if isConnected, session.hasRequestBacklog { passingHeartbeats += 1 }
            default: completeNext()
            }
            let sizes = inFlight.filter { $0.request.number != nil }.map { Int($0.request.bufferedSize) }
            try #require(sizes.dropLast().reduce(0, +) < RequestBacklog.byteLimit)
        }
        while transport.submitError.withLock({ $0 != nil }) { advanceOutage(failsAgain: false) }
        while !inFlight.isEmpty { completeNext() }

        let sent = sentNumbers
        #expect(sent == Set(sent).sorted())
        // A write that the client does not repeat must not follow a lost one on the next connection.
        if isUnrepeatable { #expect(stranded.isDisjoint(with: sent)) }
        #expect(passingHeartbeats > 0)
        try #require(session.core.withLock { $0.requests.count == 0 && $0.sendsRequests })
        for (number, call) in calls.enumerated() {
            guard case .failure(let failure) = await call.value else { continue }
            let isLost = isUnrepeatable && failure.code == .connectionLost
            #expect(failure.outcomeIsUnknown == (isLost || sent.contains(number)), "\(number): \(failure)")
        }
    }
}

extension Request {
    fileprivate var number: Int? { if case .set(_, _, let version?) = self { Int(version) } else { nil } }
}
