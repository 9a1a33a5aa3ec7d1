import _ZooKeeperMutex

/// The closure that a holder runs while it holds a lock, leadership, permits or a batch.
///
/// Code in the closure, and in tasks that it starts, finds this object through a task-local value. The recipes use it
/// to detect calls that would deadlock by waiting for their own holder, and to let a holder's calls keep waiting during
/// a graceful shutdown.
package final class RunningBody: Sendable {
    /// A body that the current task runs in, or was started from.
    package struct Enclosing: Sendable {
        package let body: RunningBody
        /// Whether the body cannot end before the current task does. That is true of the body's own task and of its
        /// child tasks (`async let`, task groups), and false of a `Task { }`, which the body may or may not await.
        ///
        /// If the runtime does not reveal child tasks, they count as unstructured, which is the safe assumption.
        package let awaitsCurrentTask: Bool
        /// How many times the application started another task on the way from the body to the current task, counting
        /// at most once between two nested bodies. Zero means that the body made the current call itself, either
        /// directly or through nested bodies.
        package let taskDistance: Int
    }

    private struct Ancestry: Sendable {
        var innermost: RunningBody
        /// The bodies that enclose `innermost`, as seen from the task that started it.
        var outer: [Enclosing]
    }

    /// A body to which a cancellation handler is passing its caller's cancellation.
    private struct Forwarding {
        var body: RunningBody
        var outer: UnsafeMutablePointer<Forwarding>?

        static var innermost: UnsafeMutablePointer<Forwarding>? {
            RunningBody.forwarding.pointer?.assumingMemoryBound(to: Forwarding.self)
        }
    }

    private struct State {
        /// `nil` once the body has ended, so that a task that outlives the body does not retain the lease or the client.
        var holder: (any AnyObject & Sendable)?
        var task: Task<Void, any Error>?
        /// The body's task, from when it begins until it ends.
        var identity: TaskIdentity?
        /// Where the body's task stores its binding of `ancestry`; `nil` until the task begins.
        var binding: TaskLocalBinding?
        var isCancelled = false
        var delaysClose: Bool = true
        /// Created when a task first waits for the end of the body.
        var ended: Promise<Void>?
    }

    @TaskLocal private static var ancestry: Ancestry?
    /// The body that the client is stopping, in its cancellation handlers and in the tasks that they start.
    @TaskLocal private static var beingStopped: RunningBody?
    /// Points to the innermost ``Forwarding`` that is in progress on this thread.
    private static let forwarding: ThreadSlot = ThreadSlot()

    /// Whether the body was started from another body after its client's shutdown had begun.
    package let beganDuringShutdown: Bool
    /// Whether the client is closing without waiting for this body, which therefore must not start.
    package let isTooLate: Bool
    /// The chroot of the body's client.
    private let chroot: NodePath
    private let count: RunningBodyCount
    private let cancellations: BodyCancellations
    private let state: Locked<State>

    /// - Parameter holder: The resource that the body holds. Only the recipes module interprets this value.
    package init(holding holder: any AnyObject & Sendable, through client: ZooKeeperClient) {
        beganDuringShutdown = Self.ancestry != nil && client.isShuttingDown
        chroot = client.keeper.directory.chroot
        count = client.runningBodies
        isTooLate = !count.add()
        cancellations = client.bodyCancellations
        state = Locked(State(holder: holder))
    }

    /// The running bodies that enclose the current task, innermost last.
    package static var enclosing: [Enclosing] {
        guard let ancestry else { return [] }
        let (isOwnTask, sharesBinding) = ancestry.innermost.state.withLock {
            ($0.identity?.isCurrent ?? false, $0.holder != nil && $0.binding == $ancestry.binding)
        }
        let isAwaited = isOwnTask || (sharesBinding && TaskLocalBinding.identifiesTaskTree)
        return (ancestry.outer + [Enclosing(body: ancestry.innermost, awaitsCurrentTask: true, taskDistance: 0)])
            .filter { $0.body.holder != nil }
            .map {
                Enclosing(
                    body: $0.body, awaitsCurrentTask: $0.awaitsCurrentTask && isAwaited,
                    taskDistance: $0.taskDistance + (isOwnTask ? 0 : 1))
            }
    }

    /// In a cancellation handler, the bodies that have caused the cancellation or are forwarding their own.
    package static var cancellers: [Enclosing] {
        var bodies = beingStopped.map { [$0] } ?? []
        if let innermost = Forwarding.innermost {
            bodies += sequence(first: innermost, next: \.pointee.outer).map(\.pointee.body)
        }
        return enclosing + bodies.map { Enclosing(body: $0, awaitsCurrentTask: false, taskDistance: 1) }
    }

    /// The resource that the body holds, or `nil` once the body has ended.
    package var holder: (any AnyObject & Sendable)? { state.withLock(\.holder) }

    package func belongs(to client: ZooKeeperClient) -> Bool { cancellations === client.bodyCancellations }

    /// Returns whether any of `paths` of the body's client is the same znode as one of `otherPaths` of `client`.
    package func paths(_ paths: [NodePath], overlap otherPaths: [NodePath], of client: ZooKeeperClient) -> Bool {
        let ownChroot = Chroot(chroot)
        let otherChroot = Chroot(client.keeper.directory.chroot)
        return !Set(paths.map(ownChroot.full)).isDisjoint(with: otherPaths.map(otherChroot.full))
    }

    /// Creates the body's task with `makeTask`. The task must call ``begin()`` first and ``end()`` last.
    package func start(_ makeTask: () -> Task<Void, any Error>) -> Task<Void, any Error> {
        let task = Self.$ancestry.withValue(Ancestry(innermost: self, outer: Self.enclosing), operation: makeTask)
        let isCancelled = state.withLock { state in
            if state.holder != nil { state.task = task }
            return state.isCancelled
        }
        if isCancelled { cancellations.deliver(to: task, of: self) }
        return task
    }

    package func begin() {
        let identity = TaskIdentity.current
        let binding = Self.$ancestry.binding
        state.withLock {
            $0.identity = identity
            $0.binding = binding
        }
    }

    package func end() {
        // The references are released outside the lock, since a deinitializer may run.
        let references = state.withLock { ($0.holder.take(), $0.task.take(), $0.identity.take(), ended: $0.ended) }
        references.ended?.resolve(())
        stopDelayingClose()
    }

    /// Lets the client close without waiting for this body.
    func stopDelayingClose() {
        let wasCounted = state.withLock { exchange(&$0.delaysClose, with: false) }
        if wasCounted { count.remove() }
    }

    /// Returns when the body has ended, or when the calling task is cancelled.
    package func waitUntilEnded() async {
        let ended = state.withLock { state -> Promise<Void>? in
            guard state.holder != nil else { return nil }
            state.ended = state.ended ?? Promise()
            return state.ended
        }
        _ = await ended?.valueUnlessCancelled()
    }

    /// Passes the cancellation of the body's caller on to its task. Call this from a cancellation handler.
    ///
    /// A handler must not bind a task-local value. That takes the runtime's status lock of the task which has called
    /// `cancel()`, and another thread can hold that lock while it waits for this one.
    package func forwardCancellation(to task: Task<Void, any Error>) {
        let outer = Forwarding.innermost
        var current = Forwarding(body: self, outer: outer)
        withUnsafeMutablePointer(to: &current) { current in
            Self.forwarding.pointer = UnsafeMutableRawPointer(current)
            task.cancel()
            Self.forwarding.pointer = UnsafeMutableRawPointer(outer)
        }
    }

    /// Cancels the body's task on the calling thread, which must be running neither a task nor a cancellation handler.
    func stop(_ task: Task<Void, any Error>) {
        Self.$beingStopped.withValue(self) { task.cancel() }
    }

    /// Cancels the body's task, or arranges for ``start(_:)`` to cancel it. Never blocks.
    package func cancel() {
        let task = state.withLock { state -> Task<Void, any Error>? in
            guard !state.isCancelled, state.holder != nil else { return nil }
            state.isCancelled = true
            cancellations.announce()
            return state.task
        }
        if let task { cancellations.deliver(to: task, of: self) }
    }
}
