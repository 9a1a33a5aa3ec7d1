import Glibc
import Logging
import ZooKeeper
import _ZooKeeperMutex
import _ZooKeeperToolArguments

/// Writes to standard error without blocking the caller. A direct write would block if the terminal is stopped (Ctrl-S)
/// or the reader of a pipe stalls.
///
/// A separate thread does the writing. It exists only while there is something to write.
final class MessageWriter: Sendable {
    private enum Item {
        case text(String)
        /// A status line, which the next item overwrites.
        case line(String)
        case action(@Sendable () -> Void)
    }

    private struct State {
        var pending: [Item] = []
        var isWriting = false
        /// Whether a status line is currently on the screen.
        var hasLine = false
        var waiting: [Promise<Void>] = []
    }

    /// The maximum number of items buffered while output is blocked. Beyond that, the oldest item is dropped.
    private static let limit = 1000

    private let state = Locked(State())

    func write(_ text: String) { add(.text(text)) }

    /// Shows `line` in place of the previous one; an empty line clears it.
    func show(_ line: String) { add(.line(line)) }

    /// Runs `body` on the writer thread, in order with the other messages. It may write to standard error directly.
    func perform(_ body: @escaping @Sendable () -> Void) { add(.action(body)) }

    /// Waits until everything is written, but no longer than `limit`.
    func flush(within limit: Duration) async {
        let isWritten = Promise<Void>()
        let isIdle = state.withLock { state in
            if state.isWriting { state.waiting.append(isWritten) }
            return !state.isWriting
        }
        guard !isIdle else { return }
        await isWritten.value(until: .now + limit, isCancellable: false)
    }

    private func add(_ item: Item) {
        let mustStartThread = state.withLock { state in
            if case .line(let line) = item {
                // A new status line replaces one that has not been shown yet.
                if case .line? = state.pending.last { state.pending.removeLast() }
                let hasNothingToClear = !state.hasLine && state.pending.isEmpty && !state.isWriting
                if line.isEmpty, hasNothingToClear { return false }
            }
            state.pending.append(item)
            if state.pending.count > Self.limit { state.pending.removeFirst() }
            defer { state.isWriting = true }
            return !state.isWriting
        }
        if mustStartThread { DetachedThread.start("zk-messages") { [self] in writeAll() } }
    }

    private func writeAll() {
        while let (item, hadLine) = next() {
            let clear = hadLine ? "\r\u{1b}[K" : ""
            switch item {
            case .text(let text): Terminal.write(clear + text, to: STDERR_FILENO)
            case .line(let line): Terminal.write(clear + line, to: STDERR_FILENO)
            case .action(let body):
                if hadLine { Terminal.write(clear, to: STDERR_FILENO) }
                body()
            }
        }
    }

    /// - Returns: The next item and whether a status line has to be cleared first, or `nil` if the buffer is empty.
    private func next() -> (Item, hadLine: Bool)? {
        let (next, waiting) = state.withLock { state -> ((Item, Bool)?, [Promise<Void>]) in
            guard !state.pending.isEmpty else {
                state.isWriting = false
                defer { state.waiting = [] }
                return (nil, state.waiting)
            }
            let item = state.pending.removeFirst()
            let hadLine = state.hasLine
            if case .line(let line) = item { state.hasLine = !line.isEmpty } else { state.hasLine = false }
            return ((item, hadLine), [])
        }
        for promise in waiting { promise.resolve(()) }
        return next
    }
}

/// Forwards log messages to another handler on the ``MessageWriter`` thread, because the client logs from threads that
/// must not block.
struct NonBlockingLogHandler: LogHandler {
    var base: any LogHandler
    let writer: MessageWriter

    var logLevel: Logger.Level {
        get { base.logLevel }
        set { base.logLevel = newValue }
    }

    var metadata: Logger.Metadata {
        get { base.metadata }
        set { base.metadata = newValue }
    }

    subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { base[metadataKey: key] }
        set { base[metadataKey: key] = newValue }
    }

    func log(event: LogEvent) {
        writer.perform { [base] in base.log(event: event) }
    }
}
