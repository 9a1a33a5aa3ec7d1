import ZooKeeper

/// What runs the body of a `withLock` or a `withBatch`, and cancels it when the lock or the batch is lost: a lease, or a
/// claimed batch.
protocol BodyRunner: AnyObject, Sendable {
    var path: NodePath { get }
    var client: ZooKeeperClient { get }

    /// Returns the error to throw if what is held was lost, even if nobody has been told yet. Records how far the body
    /// has come.
    func lossError(_ stage: BodyStage) -> LockError?

    /// Calls `stop` when the body has to end before it returns by itself, because what is held is lost. Returns an ID
    /// for ``forgetStop(_:)``.
    func stopWhenOver(_ stop: @escaping @Sendable () -> Void) -> BodyStopID
    func forgetStop(_ id: BodyStopID)

    /// Releases what is still held.
    func giveBack(after end: BodyEnd) async

    /// Whether the body is cancelled when the service that the calling task belongs to is asked to shut down.
    var endsWithService: Bool { get }
}

/// Identifies what would stop a body.
struct BodyStopID: Sendable {
    var lossHandler: Int
    /// The session's observer for a shutdown, if the body does not end by itself.
    var observer: Session.ObserverID?
}

/// How a body has ended.
enum BodyEnd: Sendable {
    /// Everything was lost before the body began.
    case notBegun
    case failed
    case finished
}

extension BodyRunner {
    /// Runs `body`, and releases what is held when the body has ended.
    ///
    /// The body runs on the caller's actor, in a task of its own. The task is cancelled when what is held is lost.
    ///
    /// - Parameter scope: The scope of a reentrant lock, which nested calls may join.
    /// - Parameter keys: The keys of a striped lock, whose stripes nested calls may join.
    func run<R>(
        _ body: (Self) async throws -> sending R,
        in scope: ReentrantScope? = nil,
        holding keys: HeldKeys? = nil,
        isolation: isolated (any Actor)?
    ) async throws -> sending R {
        // The task is awaited on every path, so the body does not outlive this call.
        try await withoutActuallyEscaping(body) { body in
            var result: R?
            var hasBegun = false
            var lost: LockError?
            let span = LockSpan("zookeeper.lock.hold", path)
            let running = RunningBody(holding: keys ?? self, through: client)
            let stop = stopWhenOver { running.cancel() }
            func begin(_ task: () -> Task<Void, any Error>) -> Task<Void, any Error> {
                func inScope() -> Task<Void, any Error> { running.start { ReentrantScope.start(in: scope, task) } }
                return span?.around(inScope) ?? inScope()
            }
            let task = begin {
                Task {
                    // Captured so that the task runs on the caller's actor.
                    _ = isolation
                    running.begin()
                    defer { running.end() }
                    // The caller's actor may be busy, so the lock may be lost before the body begins or after it has
                    // ended.
                    lost = lossError(.running)
                    guard lost == nil else { return }
                    hasBegun = true
                    // The body has ended, but whatever has joined the lease may still run.
                    defer { lost = lossError(scope == nil ? .over : .running) }
                    result = try await body(self)
                }
            }
            let ended = await withTaskCancellationHandler {
                if endsWithService {
                    await ServiceShutdown.whileObserved {
                        _ = await task.result
                    } onShutdown: {
                        running.cancel()
                    }
                }
                return await task.result
            } onCancel: {
                task.cancel()
            }
            // Everything that has joined runs under this lease, so it is waited for even if the body has not awaited
            // it.
            if let scope {
                await scope.end()
                let lostAtTheEnd = lossError(.over)
                lost = lost ?? lostAtTheEnd
            }
            forgetStop(stop)
            span?.end(ended.hasOwnError ? ended.error : lost)
            await giveBack(after: !hasBegun ? .notBegun : result == nil ? .failed : .finished)
            scope?.leaveOuter()
            if let lost, !ended.hasOwnError { throw lost }
            try ended.get()
            guard let result else { throw LockError.cancelled(path) }
            return result
        }
    }
}

extension Lease: BodyRunner {
    func lossError(_ stage: BodyStage) -> LockError? {
        lossByNow(stage).map { .lost(path, $0, token: fencingToken) }
    }

    var client: ZooKeeperClient { contender.client }

    func stopWhenOver(_ stop: @escaping @Sendable () -> Void) -> BodyStopID {
        let handler = holder.onLoss { [weak holder, origin, isNested] _ in
            stop()
            // Whatever has joined a lease counts as part of the body that the lease was granted to.
            if !isNested { holder?.watchOverrun(origin: origin) }
        }
        guard contender.configuration.bodyEndsAtShutdown else { return BodyStopID(lossHandler: handler) }
        let observer = contender.session?.observe { if case .shuttingDown(.draining) = $0 { stop() } }
        return BodyStopID(lossHandler: handler, observer: observer?.0)
    }

    func forgetStop(_ id: BodyStopID) {
        holder.forgetLossHandler(id.lossHandler)
        if let observer = id.observer { contender.session?.removeObserver(observer) }
    }

    func giveBack(after end: BodyEnd) async { await release() }

    var endsWithService: Bool { contender.configuration.bodyEndsAtShutdown && !contender.configuration.bodyIsService }
}

extension Result where Success == Void, Failure == any Error {
    fileprivate var error: (any Error)? { if case .failure(let error) = self { error } else { nil } }

    /// Whether the body failed for a reason other than its cancellation.
    fileprivate var hasOwnError: Bool {
        if case .failure(let error) = self { !error.saysNoMoreThanCancelled } else { false }
    }
}

extension Error {
    /// Whether the error says only that the task was cancelled. This is Swift's own error, or what requests of this
    /// library throw in that case.
    var saysNoMoreThanCancelled: Bool {
        switch self as any Error {
        case is CancellationError, ZooKeeperError.Code.cancelled, LockError.cancelled: true
        default: false
        }
    }
}
