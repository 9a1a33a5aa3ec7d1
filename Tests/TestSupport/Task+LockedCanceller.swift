import Dispatch
import Testing
import ZooKeeper

extension Task {
    /// Cancels this task from another one, whose status lock a second thread holds meanwhile.
    ///
    /// The runtime holds that lock while it runs a task's cancellation handlers. This method therefore records an issue
    /// if one of this task's handlers needs the lock of the task that cancels it, which can deadlock an application.
    package func cancelFromLockedTask(sourceLocation: SourceLocation = #_sourceLocation) async {
        let isReady = Promise<Void>()
        let isLocked = DispatchSemaphore(value: 0)
        let hasCancelled = DispatchSemaphore(value: 0)
        let hasFinishedInTime = Promise<Bool>()
        @Sendable func cancelOnceLocked() {
            isReady.resolve(())
            isLocked.wait()
            cancel()
            hasCancelled.signal()
        }
        let canceller = Task<Void, Never>.detached(executorPreference: ThreadExecutor()) {
            await withTaskCancellationHandler {
                cancelOnceLocked()
            } onCancel: {
                isLocked.signal()
                hasFinishedInTime.resolve(hasCancelled.wait(timeout: .now() + .seconds(60)) == .success)
            }
        }
        await isReady.value()
        DetachedThread.start("test") { canceller.cancel() }
        let isFree = await hasFinishedInTime.value()
        #expect(isFree, "a cancellation handler needs the lock of the cancelling task", sourceLocation: sourceLocation)
    }
}
