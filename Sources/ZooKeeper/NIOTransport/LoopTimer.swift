#if NIOTransport
import NIOCore

/// A timer with at most one pending body. Use it only on its event loop.
///
/// SwiftNIO takes all due tasks from its queue before it runs them, so cancelling one of those has no effect. A body
/// that this timer has replaced or cancelled never runs.
final class LoopTimer {
    private let loop: any NIOCore.EventLoop
    private var task: Scheduled<Void>?
    private var generation: UInt64 = 0

    init(on loop: any NIOCore.EventLoop) { self.loop = loop }

    /// Runs `body` after `delay`, instead of any pending body.
    func set(after delay: Duration, _ body: @escaping () -> Void) {
        cancel()
        task = loop.assumeIsolated().scheduleTask(in: TimeAmount(delay)) { [self, expected = generation] in
            if generation == expected { body() }
        }
    }

    func cancel() {
        generation += 1
        task.take()?.cancel()
    }
}
#endif
