import ZooKeeper
import _ZooKeeperMutex

extension FaultProxy {
    /// An event reported by a proxy. Connections are numbered from 1, in the order in which they were accepted.
    public enum Event: Hashable, Sendable {
        case opened(connection: Int)
        /// Both ends of the connection are closed.
        case closed(connection: Int)
        /// A connection was accepted and immediately closed, as with ``FaultProxy/Refusal/afterAccept``.
        case refused
        /// The server sent a watch event to the client on this connection.
        case watchEvent(connection: Int)
        case replyDropped(DroppedReply)
    }

    /// A reply that the proxy dropped before it reached the client.
    public struct DroppedReply: Hashable, Sendable {
        public let connection: Int
        /// The number of matching replies since ``FaultProxy/dropReply(_:to:)`` was called, including this one.
        public let number: Int
        /// The opcode of the request that this reply belonged to. The server has executed the request.
        public let opcode: Opcode

        public init(connection: Int, number: Int, opcode: Opcode) {
            self.connection = connection
            self.number = number
            self.opcode = opcode
        }
    }

    /// Traffic counters for a proxy, accumulated since it started.
    public struct Counters: Hashable, Sendable {
        /// The number of accepted connections, excluding refused ones.
        public internal(set) var connections = 0
        /// The number of connections that are open.
        public internal(set) var openConnections = 0
        /// The number of connections that were closed because of ``FaultProxy/Refusal/afterAccept``. Those that fail
        /// because of ``FaultProxy/Refusal/atConnect`` never reach the proxy, and are not counted.
        public internal(set) var refused = 0
        /// The number of bytes forwarded to the target.
        public internal(set) var bytesToServer = 0
        /// The number of bytes forwarded to clients.
        public internal(set) var bytesToClient = 0
        /// The number of replies that the server sent to client requests, including dropped ones. Handshakes, pings,
        /// watch events and similar traffic are not counted.
        public internal(set) var replies = 0
        public internal(set) var repliesDropped = 0
    }
}

/// A proxy's counters and event streams. Safe to use from any task.
final class ProxyReporter: Sendable {
    typealias Event = FaultProxy.Event

    private struct State {
        var counters = FaultProxy.Counters()
        var subscribers: [Int: AsyncStream<Event>.Continuation] = [:]
        var nextSubscriber = 0
        var isFinished = false
    }

    private let state = Locked(State())

    var counters: FaultProxy.Counters { state.withLock { $0.counters } }

    func count(_ change: @Sendable (inout FaultProxy.Counters) -> Void) {
        state.withLock { change(&$0.counters) }
    }

    func publish(_ event: Event) {
        let subscribers = state.withLock { Array($0.subscribers.values) }
        for subscriber in subscribers { subscriber.yield(event) }
    }

    /// Returns a stream of the events that occur from now until the proxy closes.
    func events() -> AsyncStream<Event> {
        let (stream, continuation) = AsyncStream.makeStream(of: Event.self)
        let key = state.withLock { state -> Int? in
            guard !state.isFinished else { return nil }
            state.nextSubscriber += 1
            state.subscribers[state.nextSubscriber] = continuation
            return state.nextSubscriber
        }
        guard let key else {
            continuation.finish()
            return stream
        }
        continuation.onTermination = { [weak self] _ in
            self?.state.withLock { $0.subscribers[key] = nil }
        }
        return stream
    }

    func finish() {
        let subscribers = state.withLock { state in
            state.isFinished = true
            defer { state.subscribers = [:] }
            return Array(state.subscribers.values)
        }
        for subscriber in subscribers { subscriber.finish() }
    }
}
