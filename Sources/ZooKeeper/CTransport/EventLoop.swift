#if canImport(Glibc) && (CTransport || !NIOTransport)
import _ZooKeeperMutex

/// The thread that serves every session in the process. It waits until a socket or a wakeup descriptor is ready, and
/// then calls ``CClientTransport/processIO(_:_:)``.
///
/// With the C client's single-threaded build, this thread performs all I/O. The multi-threaded build has two threads
/// for each session, and a response wakes both in turn before it reaches this thread. Those wakeups take longer than
/// all of the client's other computation for a contended lock.
///
/// Users' tasks never run on this thread, although resuming them here would save a thread switch on each handover. A
/// task that blocked would stall every session in the process, and all their leases would expire.
final class EventLoop: Sendable {
    static let shared = EventLoop()

    /// The reasons why the loop calls a transport.
    struct Readiness: OptionSet {
        let rawValue: Int32

        static let write = Readiness(rawValue: 1 << 0)
        static let read = Readiness(rawValue: 1 << 1)
        /// The transport's wakeup descriptor is ready.
        static let wakeup = Readiness(rawValue: 1 << 2)
    }

    /// Identifies where a readiness event came from. The descriptor number cannot do that, because an event may arrive
    /// after the descriptor was closed and its number reused.
    struct Source {
        var transport: UInt32
        /// The number of the transport's connection attempt, or 0 for its wakeup descriptor.
        var connection: UInt32

        init(transport: UInt32, connection: UInt32) {
            self.transport = transport
            self.connection = connection
        }

        init(wakeupOf transport: UInt32) { self.init(transport: transport, connection: 0) }
        var isWakeup: Bool { connection == 0 }

        init(_ data: UInt64) { self.init(transport: UInt32(truncatingIfNeeded: data), connection: UInt32(data >> 32)) }
        var data: UInt64 { UInt64(connection) << 32 | UInt64(transport) }
    }

    private struct State {
        var poller: Poller?
        var isRunning = false
        var transports: [UInt32: CClientTransport] = [:]
        var relays: [UInt32: Relay] = [:]
        var lastNumber: UInt32 = 0

        /// Returns a number that no transport or relay is using, even after the numbers have wrapped around.
        mutating func takeNumber() -> UInt32 {
            repeat { lastNumber &+= 1 } while transports[lastNumber] != nil || relays[lastNumber] != nil
            return lastNumber
        }
    }

    private let state = Locked(State())

    /// Adds a transport to the loop, and starts the loop's thread if necessary.
    ///
    /// - Returns: The transport's number, or `nil` if the process cannot create a file descriptor or a thread.
    func add(_ transport: CClientTransport) -> UInt32? { add { $0.transports[$1] = transport } }

    /// Adds a relay, whose events use its number in place of a transport's.
    func add(_ relay: Relay) -> UInt32? { add { $0.relays[$1] = relay } }

    /// Starts the loop if necessary, and calls `store` with an unused number.
    ///
    /// - Returns: That number, or `nil` if the process cannot create a file descriptor or a thread.
    private func add(_ store: @Sendable (inout State, UInt32) -> Void) -> UInt32? {
        state.withLock { state in
            if state.poller == nil { state.poller = Poller() }
            guard let poller = state.poller else { return nil }
            if !state.isRunning { state.isRunning = DetachedThread.startNow("zk-io") { [self] in run(poller) } }
            guard state.isRunning else { return nil }
            let number = state.takeNumber()
            store(&state, number)
            return number
        }
    }

    func transport(_ number: UInt32) -> CClientTransport? { state.withLock { $0.transports[number] } }

    func remove(_ number: UInt32) {
        let removed = state.withLock {
            ($0.transports.removeValue(forKey: number), $0.relays.removeValue(forKey: number))
        }
        _ = removed
    }

    /// Monitors a socket or a wakeup descriptor until it is closed.
    ///
    /// Each change in readiness is reported only once, so the transport must read until no data is left.
    func register(_ descriptor: Int32, as source: Source) -> Poller.Registration {
        state.withLock(\.poller)?.register(descriptor, token: source.data) ?? .failed
    }

    func unregister(_ descriptor: Int32) { state.withLock(\.poller)?.unregister(descriptor) }

    private func run(_ poller: Poller) {
        Outbox.open { processEvents(from: poller) }
    }

    private func processEvents(from poller: Poller) {
        var events = Poller.EventBuffer(capacity: 64)
        // The sources that still had data to read when they reached their limit for one iteration.
        var unfinished: [Source] = []
        while true {
            let count = poller.poll(into: &events, blocking: unfinished.isEmpty)
            let carriedOver = unfinished
            unfinished = []
            for index in 0..<count {
                let event = events[index]
                let source = Source(event.token)
                let isDrained = dispatch(to: source, readiness(event, source))
                if !isDrained { unfinished.append(source) }
            }
            // Readiness is reported only once, so these sources must be read again even without a new event.
            for source in carriedOver where !unfinished.contains(where: { $0.transport == source.transport }) {
                let isDrained = dispatch(to: source, .read)
                if !isDrained { unfinished.append(source) }
            }
            Outbox.sendAll()
        }
    }

    private func readiness(_ event: Poller.Event, _ source: Source) -> Readiness {
        if source.isWakeup { return .wakeup }
        var readiness: Readiness = event.isWritable ? .write : []
        if event.isReadable { readiness.insert(.read) }
        return readiness
    }

    /// Calls the transport or relay of `source`, unless it has been removed. Returns `true` if no data is left to read.
    private func dispatch(to source: Source, _ readiness: Readiness) -> Bool {
        if let transport = transport(source.transport) { return transport.processIO(readiness, source) }
        return state.withLock { $0.relays[source.transport] }?.processIO() ?? true
    }
}
#endif
