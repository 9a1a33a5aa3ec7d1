import Logging
import ZooKeeper
import _ZooKeeperMutex

/// Counts how often a client has recently logged each message that can occur once for every lock.
private final class RepeatedLog: Sendable {
    let windows = Locked<[String: (end: Uptime, count: Int)]>([:])
}

extension ZooKeeperClient {
    /// Logs a message that one outage can cause for thousands of locks. Beyond the limit for lost locks, it has the debug
    /// level.
    func reportLimited(
        _ level: Logger.Level, _ message: StaticString, context: Logger.Metadata? = nil, metadata: Logger.Metadata
    ) {
        let (text, now, limit) = (message.description, Uptime.now, LossLogLimiter.limitPerGroup)
        let count = attachments.value(of: RepeatedLog.self) { RepeatedLog() }.windows.withLock { windows in
            var window =
                windows[text].flatMap { now < $0.end ? $0 : nil } ?? (end: now + LossLogLimiter.window, count: 0)
            window.count += 1
            windows[text] = window
            return window.count
        }
        let ending = count == limit ? "; for a few seconds, further cases are logged only at the debug level" : ""
        configuration.logger.report(
            count > limit ? .debug : level, "\(text)\(ending)", metadata: metadata.adding(context))
    }
}
