import ZooKeeper
import _ZooKeeperMutex

/// Ends the ``ShutdownExemption`` of a wait in an unstructured task once the bodies that sponsor it have ended. No
/// holder needs the wait after that, so a shutdown ends it like any other.
final class ExemptionExpiry: Sendable {
    private let client: ZooKeeperClient
    private let exemption: ShutdownExemption
    private let watcher = Locked<Task<Void, Never>?>(nil)

    /// Returns `nil` if the wait has no exemption that can expire.
    init?(_ exemption: ShutdownExemption, on client: ZooKeeperClient) {
        guard exemption.clientSponsors.canEnd || exemption.serviceSponsors.canEnd else { return nil }
        self.exemption = exemption
        self.client = client
    }

    /// Calls `abandonWait` when a shutdown has begun and the exemption from it has expired, until ``end()`` is called.
    ///
    /// A wait is exempt from a shutdown while the bodies that may need its lock, its *sponsors*, are running.
    func observe(_ abandonWait: @escaping @Sendable () -> Void) {
        // Not detached, because a task finds its service through a task-local value.
        let task = Task { [client, exemption] in
            await withDiscardingTaskGroup { group in
                // The child task waits for the client's shutdown, and this task for that of the service.
                group.addTask {
                    guard await exemption.clientSponsors.haveEnded() else { return }
                    if await client.shutdownBegan.valueUnlessCancelled() != nil { abandonWait() }
                }
                guard await exemption.serviceSponsors.haveEnded() else { return }
                await ServiceShutdown.observe {
                    // Nothing resolves this promise, so the observation lasts until `end()` cancels the task.
                    _ = await Promise<Void>().valueUnlessCancelled()
                } onShutdown: {
                    abandonWait()
                }
            }
        }
        watcher.withLock { $0 = task }
    }

    func end() { watcher.withLock { $0.take() }?.cancel() }
}

extension ShutdownExemption.Sponsors {
    fileprivate var canEnd: Bool { !bodies.isEmpty && !awaitRequest }

    /// Waits for all of the bodies to end. Returns `false` if they outlast the request, or if the task is cancelled.
    fileprivate func haveEnded() async -> Bool {
        guard canEnd else { return false }
        for body in bodies { await body.waitUntilEnded() }
        return !Task.isCancelled
    }
}
