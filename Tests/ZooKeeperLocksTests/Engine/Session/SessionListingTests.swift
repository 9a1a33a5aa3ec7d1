import Dispatch
import Logging
import TestSupport
import Testing
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct SessionListingTests {
    private let path = NodePath(unchecked: "/lock")

    /// Records the result that each caller receives, in order.
    private final class ResultRecorder: Sendable {
        let responses = Locked<[String]>([])

        func handler(_ name: String) -> SharedListings.Handler {
            { result in
                let outcome =
                    switch result {
                    case .success(let list): list.names.joined(separator: ",")
                    case .failure(let failure): "\(failure.code)"
                    }
                self.responses.withLock { $0.append("\(name): \(outcome)") }
            }
        }

        var all: [String] { responses.withLock { $0 } }
    }

    private func list(
        _ session: Session, _ recorder: ResultRecorder, _ name: String, joining: Bool = false,
        within timeout: Duration = .seconds(60)
    ) {
        session.services.listings.list(
            path, in: session, within: timeout, joining: joining, handler: recorder.handler(name))
    }

    @Test func callersDuringInFlightListingShareNextListing() throws {
        let (transport, recorder) = (RecordingTransport(), ResultRecorder())
        let session = try Session.connected(over: transport)
        list(session, recorder, "first")
        session.submit(.create(path, data: [], mode: .persistent, acl: [.open]), deadline: .firm(after: .seconds(60))) {
            _ in
        }
        for name in ["second", "third"] { list(session, recorder, name) }
        list(session, recorder, "joining", joining: true)
        try #require(transport.areListings == [true, false])
        session.complete(transport.ids[0], .success(.children(["a"], Stat())))
        #expect(recorder.all == ["first: a", "joining: a"])
        try #require(transport.areListings == [true, false, true])
        session.complete(transport.ids[1], .success(.done))
        session.complete(transport.ids[2], .success(.children(["b"], Stat())))
        #expect(recorder.all.suffix(2) == ["second: b", "third: b"])
        #expect(session.services.listings.isIdle)
        list(session, recorder, "fourth", joining: true)
        #expect(transport.ids.count == 4)
        session.end(.closed)
    }

    @Test func failedListingDoesNotFailNextListing() throws {
        let (transport, recorder) = (RecordingTransport(), ResultRecorder())
        let session = try Session.connected(over: transport)
        for name in ["first", "second"] { list(session, recorder, name) }
        session.complete(transport.ids[0], .failure(TransportError(code: .connectionLost, mayBeExecuted: true)))
        #expect(recorder.all == ["first: \(ZooKeeperError.Code.connectionLost)"])
        try #require(transport.ids.count == 2)
        session.complete(transport.ids[1], .success(.children([], Stat())))
        #expect(recorder.all.count == 2)
        #expect(session.services.listings.isIdle)
        session.end(.closed)
    }

    /// This includes a caller that requests another listing from inside its failure handler.
    @Test func sessionEndFailsEveryCallerOnce() throws {
        let (transport, recorder) = (RecordingTransport(), ResultRecorder())
        let session = try Session.connected(over: transport)
        session.services.listings.list(path, in: session, within: .seconds(60)) { [path] _ in
            session.services.listings.list(path, in: session, within: .seconds(60), handler: recorder.handler("again"))
        }
        for name in ["second", "third"] { list(session, recorder, name) }
        list(session, recorder, "joining", joining: true)
        session.end(.sessionExpired)
        list(session, recorder, "late")
        let code = ZooKeeperError.Code.sessionExpired
        #expect(recorder.all.sorted() == ["again", "joining", "late", "second", "third"].map { "\($0): \(code)" })
        #expect(transport.ids.count == 1)
        #expect(session.services.listings.isIdle)
    }

    /// A waiter that times out relies on this to see the queue as it was before it deleted its own znode.
    @Test func joinedListingPrecedesNextRequestEvenIfAnotherIsStillBeingSubmitted() throws {
        let (transport, recorder) = (RecordingTransport(), ResultRecorder())
        let session = try Session.connected(over: transport)
        let leave: @Sendable () -> Void = { [path] in
            session.services.listings.list(
                path, in: session, within: .seconds(60), joining: true, handler: recorder.handler("joining"))
            session.submit(.delete(path, version: nil), deadline: .firm(after: .seconds(60))) { _ in }
        }
        transport.beforeNextRequest.withLock { $0 = leave }
        list(session, recorder, "first")
        try #require(transport.areListings == [true, false, true])
        session.complete(transport.ids[0], .success(.children(["a"], Stat())))
        #expect(recorder.all == ["joining: a"])
        session.end(.closed)
    }

    @Test func transportErrorFailsEveryCaller() throws {
        let (transport, recorder) = (RecordingTransport(), ResultRecorder())
        let session = try Session.connected(over: transport)
        transport.submitError.withLock { $0 = TransportError(code: .invalidArgument, mayBeExecuted: false) }
        for name in ["first", "second"] { list(session, recorder, name) }
        #expect(recorder.all.count == 2)
        #expect(session.services.listings.isIdle)
        session.end(.closed)
    }

    @Test func everyCallerTimesOutWhileDisconnected() async throws {
        let (transport, recorder) = (RecordingTransport(), ResultRecorder())
        let session = try Session.connected(over: transport, isConnected: false)
        let last = Promise<Void>()
        for name in ["first", "second"] { list(session, recorder, name, within: .milliseconds(30)) }
        session.services.listings.list(path, in: session, within: .milliseconds(30)) { _ in last.resolve(()) }
        await last.value()
        #expect(recorder.all == ["first", "second"].map { "\($0): \(ZooKeeperError.Code.requestTimedOut)" })
        #expect(transport.ids.isEmpty)
        #expect(session.services.listings.isIdle && session.core.withLock { $0.parked.isEmpty })
        session.end(.closed)
    }

    /// Executes requests as they arrive, and delivers the responses in order on a separate queue.
    private final class ExecutingTransport: Transport {
        private let children = Locked<[String]>([])
        private let responses = DispatchQueue(label: "responses")
        let session = Locked<Session?>(nil)

        func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {}
        func close() {}

        func submit(_ request: Request, _ id: RequestID) -> TransportError? {
            children.withLock { children in
                let reply: Reply
                switch request {
                case .create(let path, _, _, _):
                    children.append(String(path.name))
                    reply = .created(path, Stat())
                default:
                    reply = .children(children, Stat())
                }
                let session = session.withLock { $0 }
                responses.async { session?.complete(id, .success(reply)) }
            }
            return nil
        }
    }

    /// Locking depends on this: a listing that missed the contender's own znode could also miss the znodes ahead of it.
    @Test func listingIncludesEveryEarlierCreate() async throws {
        let transport = ExecutingTransport()
        let session = try Session.connected(over: transport)
        transport.session.withLock { $0 = session }
        let (tasks, rounds) = (8, 50)
        let path = path
        let found = await withTaskGroup(of: Int.self) { group in
            for task in 0..<tasks {
                group.addTask {
                    var found = 0
                    for round in 0..<rounds {
                        let name = "\(task)-\(round)"
                        let seen = Promise<Bool>()
                        session.submit(
                            .create(path.appending(unchecked: name), data: [], mode: .ephemeral, acl: [.open]),
                            deadline: .firm(after: .seconds(60))
                        ) { _ in }
                        session.services.listings.list(path, in: session, within: .seconds(60)) {
                            seen.resolve((try? $0.get())?.names.contains(name) ?? false)
                        }
                        if await seen.value() == true { found += 1 }
                        await Task.yield()
                    }
                    return found
                }
            }
            return await group.reduce(0, +)
        }
        #expect(found == tasks * rounds)
        #expect(session.services.listings.isIdle)
        transport.session.withLock { $0 = nil }
        session.end(.closed)
    }
}
