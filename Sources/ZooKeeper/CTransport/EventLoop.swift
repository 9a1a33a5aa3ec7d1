internal import CZooKeeper
import Glibc
import Locking

/// The thread that serves all sessions of the process. It waits until one of their sockets or bells is ready, and calls
/// ``Bridge/attend(_:_:)``.
///
/// With the C client's single-threaded build, this thread does their input and output. The multi-threaded build has two
/// threads for each session, and an answer wakes both, one after the other, before it reaches this thread. That takes
/// more time than everything else that a client computes for a contended lock.
final class EventLoop: Sendable {
    static let shared = EventLoop()

    /// The reasons for calling a bridge.
    struct Readiness: OptionSet {
        let rawValue: Int32

        static let write = Readiness(rawValue: 1 << 0)
        static let read = Readiness(rawValue: 1 << 1)
        /// The bridge's own bell.
        static let bell = Readiness(rawValue: 1 << 2)
    }

    /// The source of an event of the kernel. The event may come late, when the descriptor has been closed and its
    /// number belongs to another one.
    struct Source {
        var bridge: UInt32
        /// The number of the bridge's socket; 0 for its bell.
        var connection: UInt32

        init(bridge: UInt32, connection: UInt32) { (self.bridge, self.connection) = (bridge, connection) }
        init(_ data: UInt64) { self.init(bridge: UInt32(truncatingIfNeeded: data), connection: UInt32(data >> 32)) }
        var data: UInt64 { UInt64(connection) << 32 | UInt64(bridge) }
    }

    private struct State {
        /// The descriptor of the `epoll` instance.
        var descriptor: Int32?
        var isRunning = false
        var bridges: [UInt32: Bridge] = [:]
        var last: UInt32 = 0
    }

    private let state = Locked(State())

    /// - Returns: the number for further calls, or `nil` if the system has no descriptor or thread left.
    func add(_ bridge: Bridge) -> UInt32? {
        state.withLock { state in
            if state.descriptor == nil {
                let descriptor = epoll_create1(Int32(EPOLL_CLOEXEC))
                if descriptor >= 0 { state.descriptor = descriptor }
            }
            guard let list = state.descriptor else { return nil }
            if !state.isRunning { state.isRunning = DetachedThread.startNow("zk-io") { [self] in run(list) } }
            guard state.isRunning else { return nil }
            repeat { state.last &+= 1 } while state.bridges[state.last] != nil
            state.bridges[state.last] = bridge
            return state.last
        }
    }

    func bridge(_ number: UInt32) -> Bridge? { state.withLock { $0.bridges[number] } }

    func remove(_ number: UInt32) {
        let bridge = state.withLock { $0.bridges.removeValue(forKey: number) }
        _ = bridge
    }

    enum Waiting {
        case added
        /// The loop waits for the descriptor already. Nothing has changed.
        case known
        /// The system has no room for the descriptor, and `errno` says why.
        case refused
    }

    /// Makes the loop wait for another socket or bell, until that is closed.
    ///
    /// Each change of readiness is reported once, so the bridge has to read until there is nothing left.
    func wait(for descriptor: Int32, of source: Source) -> Waiting {
        guard let list = state.withLock(\.descriptor) else { return .refused }
        var event = epoll_event()
        event.events = EPOLLIN.rawValue | EPOLLOUT.rawValue | EPOLLRDHUP.rawValue | EPOLLET.rawValue
        event.data.u64 = source.data
        if epoll_ctl(list, EPOLL_CTL_ADD, descriptor, &event) == 0 { return .added }
        return errno == EEXIST ? .known : .refused
    }

    private func run(_ list: Int32) {
        Outbox.open { wait(list) }
    }

    private func wait(_ list: Int32) {
        var events = [epoll_event](repeating: epoll_event(), count: 64)
        /// The sources that have more to read than one turn allows.
        var unfinished: [Source] = []
        while true {
            let count = epoll_wait(list, &events, Int32(events.count), unfinished.isEmpty ? -1 : 0)
            let others = unfinished
            unfinished = []
            for event in events.prefix(Int(max(0, count))) {
                let source = Source(event.data.u64)
                if !attend(to: source, readiness(event, source)) { unfinished.append(source) }
            }
            for source in others where !unfinished.contains(where: { $0.bridge == source.bridge }) {
                if !attend(to: source, .read) { unfinished.append(source) }
            }
            Outbox.sendAll()
        }
    }

    private func readiness(_ event: epoll_event, _ source: Source) -> Readiness {
        if source.connection == 0 { return .bell }
        var readiness: Readiness = event.events & EPOLLOUT.rawValue == 0 ? [] : .write
        // If something went wrong with the socket, a read will tell.
        if event.events & ~EPOLLOUT.rawValue != 0 { readiness.insert(.read) }
        return readiness
    }

    private func attend(to source: Source, _ readiness: Readiness) -> Bool {
        bridge(source.bridge)?.attend(readiness, source) ?? true
    }
}
