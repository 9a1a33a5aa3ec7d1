internal import CZooKeeper
import Locking
package import Logging

extension Logger {
    /// Logs on a thread that is reserved for logging. A log handler may block, for example on a full pipe. Neither the
    /// event loop, which keeps all sessions alive, nor the timer thread, which ends leases in time, may wait for it.
    package func report(
        _ level: Level, _ message: Message, metadata: Metadata = [:], file: String = #fileID,
        function: String = #function, line: UInt = #line
    ) {
        guard level >= logLevel else { return }
        LogRouter.shared.write {
            log(level: level, message, metadata: metadata, file: file, function: function, line: line)
        }
    }
}

/// The router that passes log lines to the loggers, in order. They include those of the C client, which writes them
/// while the lock of its bridge is held.
final class LogRouter: Sendable {
    static let shared = LogRouter()

    private struct State {
        /// The outlets, one for each handle.
        var outlets: [LogOutlet] = []
        var queue: [@Sendable () -> Void] = []
        var isDraining = false
    }

    private let state = Locked(State())

    func add(_ outlet: LogOutlet) {
        state.withLock { state in
            state.outlets.append(outlet)
            adjustLevel(state)
        }
    }

    func remove(_ outlet: LogOutlet) {
        state.withLock { state in
            if let index = state.outlets.firstIndex(where: { $0 === outlet }) { state.outlets.remove(at: index) }
            adjustLevel(state)
        }
    }

    /// Sets the level of the C client's log, which is the same for all handles: as verbose as the most verbose logger.
    private func adjustLevel(_ state: State) {
        guard let client = try? CClient.opened(), !client.isShared else { return }
        let level = state.outlets.map(\.logger.logLevel).min() ?? .warning
        switch level {
        case .trace: client.c.zoo_set_debug_level(ZOO_LOG_LEVEL_DEBUG)
        case .debug: client.c.zoo_set_debug_level(ZOO_LOG_LEVEL_INFO)
        default: client.c.zoo_set_debug_level(ZOO_LOG_LEVEL_WARN)
        }
    }

    func receive(_ line: String, for outlet: LogOutlet) {
        guard outlet.admits() else { return }
        write {
            let line = LogLine(line, suppressed: outlet.takeSuppressed())
            outlet.logger.log(level: line.level, "\(line.message)", metadata: line.metadata)
        }
    }

    func write(_ body: @escaping @Sendable () -> Void) {
        let mustStart = state.withLock { state in
            state.queue.append(body)
            guard !state.isDraining else { return false }
            state.isDraining = true
            return true
        }
        if mustStart { DetachedThread.start("zk-log") { self.drain() } }
    }

    private func drain() {
        while true {
            let next = state.withLock { state in
                guard state.queue.isEmpty else { return Optional(state.queue.removeFirst()) }
                state.isDraining = false
                return nil
            }
            guard let next else { return }
            next()
        }
    }
}
