import ZooKeeper
import _ZooKeeperMutex

/// Has a ``FrontWatcher`` for each semaphore, for as long as any of the session's contenders waits for it.
final class QueueFronts: Sendable {
    private struct Semaphore {
        var waiterCount: Int = 0
        var watcher: FrontWatcher?
    }

    private let semaphores: Locked<[NodePath: Semaphore]> = Locked([:])

    func watcher(of path: NodePath) -> FrontWatcher? { semaphores.withLock { $0[path]?.watcher } }

    func addWaiter(for path: NodePath) { semaphores.withLock { $0[path, default: Semaphore()].waiterCount += 1 } }

    func removeWaiter(for path: NodePath, in session: Session) {
        let unused = semaphores.withLock { semaphores in
            semaphores[path]?.waiterCount -= 1
            return semaphores[path]?.waiterCount == 0 ? semaphores.removeValue(forKey: path)?.watcher : nil
        }
        unused?.close(in: session)
    }

    /// Passes a listing to the semaphore's watcher, or to a new one. Call this while the session delivers the listing.
    func record(_ listing: QueueListing, _ stat: Stat, of path: NodePath, permits: Int, in session: Session) {
        let basis = FrontWatcher.Basis(stat, in: session)
        let replaced = semaphores.withLock { semaphores -> FrontWatcher? in
            guard let semaphore = semaphores[path], semaphore.watcher?.record(listing, basis) != true else {
                return nil
            }
            let watcher = FrontWatcher(path, permits: permits, basis)
            semaphores[path]?.watcher = watcher.record(listing, basis) ? watcher : nil
            return semaphore.watcher
        }
        replaced?.close(in: session)
    }
}

extension QueueDriver {
    /// Serves a waiter's listing from the front of its semaphore's queue, or calls `listQueue` if that is not possible.
    func listFront(
        step: Int, watching: Bool, _ entry: Entry, otherwise listQueue: @escaping @Sendable () -> Void
    ) {
        let own = withCore { core -> ContenderName? in
            if case .listing(let own) = core.machine.phase { ContenderName(own.name) } else { nil }
        }
        guard let own, let watcher = entry.services.fronts.watcher(of: path) else { return listQueue() }
        let onChange: @Sendable () -> Void = { entry.post(.changed(QueueMachine.allChildren, .childrenChanged)) }
        watcher.list(for: own, in: entry.session, deadline: deadline, onChange: watching ? onChange : nil) {
            [self] front in
            if let front {
                shareWithPermitWaiters(front, entry.services)
                entry.post(.listed(step: step, .success(front)))
            } else if withCore({ $0.machine.step == step }) {
                listQueue()
            }
        }
    }
}
