import ZooKeeper

#if DistributedTracingSupport
internal import Tracing
import _ZooKeeperMutex
#endif

/// A swift-distributed-tracing span for a wait, or for the work done under a lock. Spans are created only if the
/// `DistributedTracingSupport` trait is enabled and the application has a tracer.
///
/// Both spans are children of the calling task's span. The span of a wait has the attribute `zookeeper.lock.token` only
/// if the lock was granted, and its outcomes are those of the metric `zookeeper.lock.wait`.
final class LockSpan: Sendable {
    #if DistributedTracingSupport
    private let span: any Span

    /// Whether the caller of the current wait gets `nil` instead of an error if the lock is unavailable.
    @TaskLocal private static var expectsTimeout = false

    /// Comparing the type is faster than a cast, and than looking up the tracer.
    private static var isTracing: Bool { type(of: InstrumentationSystem.instrument) != NoOpInstrument.self }

    /// Runs a wait whose timeout is an ordinary result, and so does not mark its span as an error.
    static func expectingTimeout<Held: Sendable>(
        _ wait: () async throws(LockError) -> Held
    ) async throws(LockError) -> Held {
        guard isTracing else { return try await wait() }
        let result = await $expectsTimeout.withValue(true) { () async -> Result<Held, LockError> in
            do throws(LockError) {
                return .success(try await wait())
            } catch {
                return .failure(error)
            }
        }
        return try result.get()
    }

    /// Runs `operation`, and sets whether the timeouts of its waits are ordinary results.
    static func whileExpectingTimeout<R>(
        _ isExpected: Bool, isolation: isolated (any Actor)?, _ operation: () async throws -> sending R
    ) async throws -> sending R {
        guard isTracing else { return try await operation() }
        return try await $expectsTimeout.withValue(isExpected) { Transfer<R>(try await operation()) }.take()
    }

    /// Carries a result out of `withValue`, which cannot return it as `sending`.
    private final class Transfer<Value>: Sendable {
        private let value: Locked<Value?>

        init(_ value: sending Value) { self.value = Locked(value) }

        /// Returns the value. A second call throws.
        func take() throws -> sending Value {
            guard let value = value.withLock({ $0.take() }) else { throw CancellationError() }
            return value
        }
    }

    static func start(_ name: String, _ path: NodePath) -> LockSpan? { isTracing ? LockSpan(name, path) : nil }

    private init(_ name: String, _ path: NodePath) {
        span = InstrumentationSystem.tracer.startSpan(name)
        span.attributes["zookeeper.lock.path"] = path.string
    }

    func end(_ token: FencingToken) {
        span.attributes["zookeeper.lock.token"] = "\(token)"
        span.attributes["zookeeper.lock.outcome"] = ObservedWait.Outcome.acquired.rawValue
        span.end()
    }

    /// Ends the span of a wait that did not acquire the lock.
    func end(_ outcome: ObservedWait.Outcome, _ error: LockError) {
        span.attributes["zookeeper.lock.outcome"] = outcome.rawValue
        let isExpected = outcome == .cancelled || (error.isReportedAsNil && Self.expectsTimeout)
        end(isExpected ? nil : error)
    }

    func end(_ error: (any Error)?) {
        if let error {
            span.recordError(error)
            span.setStatus(SpanStatus(code: .error, message: "\(error)"))
        }
        span.end()
    }

    /// Starts a body whose spans become children of this span.
    func around(_ start: () -> Task<Void, any Error>) -> Task<Void, any Error> {
        ServiceContext.$current.withValue(span.context, operation: start)
    }
    #else
    static func expectingTimeout<Held: Sendable>(
        _ wait: () async throws(LockError) -> Held
    ) async throws(LockError) -> Held {
        try await wait()
    }

    static func whileExpectingTimeout<R>(
        _ isExpected: Bool, isolation: isolated (any Actor)?, _ operation: () async throws -> sending R
    ) async throws -> sending R {
        try await operation()
    }

    static func start(_ name: String, _ path: NodePath) -> LockSpan? { nil }
    func end(_ token: FencingToken) {}
    func end(_ outcome: ObservedWait.Outcome, _ error: LockError) {}
    func end(_ error: (any Error)?) {}
    func around(_ start: () -> Task<Void, any Error>) -> Task<Void, any Error> { start() }
    #endif
}
