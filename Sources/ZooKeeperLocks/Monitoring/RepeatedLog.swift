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
    func reportLimited(_ level: Logger.Level, _ message: StaticString, metadata: Logger.Metadata) {
        let line = limit(level, message)
        configuration.logger.report(line.level, line.message, metadata: metadata)
    }

    /// Does the same with the context of the task that acquired the lock. It runs none of the application's code, because
    /// the caller may still have to stop other holders.
    func reportLimited(
        _ level: Logger.Level, _ message: StaticString, context: Logger.Metadata?, metadata: Logger.Metadata
    ) {
        let line = limit(level, message)
        configuration.logger.enqueue(line.level, line.message, metadata: metadata.adding(context))
    }

    /// Counts one occurrence of `message`, and returns the line to log. Beyond the limit for a window, it has the debug
    /// level.
    private func limit(_ level: Logger.Level, _ message: StaticString) -> (level: Logger.Level, message: Logger.Message)
    {
        let text = message.description
        let now = Uptime.now
        let limit = LossLogLimiter.limitPerGroup
        let count = attachments.value(of: RepeatedLog.self) { RepeatedLog() }.windows.withLock { windows in
            let openWindow = windows[text].flatMap { now < $0.end ? $0 : nil }
            var window = openWindow ?? (end: now + LossLogLimiter.window, count: 0)
            window.count += 1
            windows[text] = window
            return window.count
        }
        let ending = count == limit ? "; for a few seconds, further cases are logged only at the debug level" : ""
        return (count > limit ? .debug : level, "\(text)\(ending)")
    }
}
