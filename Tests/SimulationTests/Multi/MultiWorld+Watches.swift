import ZooKeeper

@testable import ZooKeeperLocks
@testable import ZooKeeperTestKit

/// Models how `Session.joinWatch` shares watches between contenders of one session.
extension MultiWorld {
    /// A contender that is waiting for the response to another contender's watch request.
    struct WatchSharer {
        var watcher: MultiClient.Watcher
        var path: NodePath
    }

    /// Shares an existing or pending watch if possible. Returns `true` if no request needs to be sent.
    mutating func join(_ actor: Int, _ operation: QueueOperation, in queue: Int?) -> Bool {
        guard let name = operation.sharableWatchNode, !actors[actor].isOwn(name) else { return false }
        let client = actors[actor].client
        let follower = WatchSharer(
            watcher: .init(actor: actor, entry: actors[actor].entry, queue: queue, operation: operation),
            path: actors[actor].paths[queue ?? 0].appending(unchecked: name))
        if clients[client].watchedHere.contains(follower.path) {
            answer(follower, .success(.done), client)
        } else if isWatchPending(follower.path, client) {
            clients[client].watchSharers.append(follower)
        } else {
            return false
        }
        watchesJoined += 1
        return true
    }

    private func isWatchPending(_ path: NodePath, _ client: Int) -> Bool {
        (clients[client].outstanding + clients[client].parked).contains { $0.request == .get(path, watch: true) }
    }

    private mutating func answer(
        _ follower: WatchSharer, _ answer: Result<QueueResponse, RequestFailure>, _ client: Int
    ) {
        if case .success = answer { _ = clients[client].watches.join(follower.watcher, at: follower.path) }
        guard let actor = follower.watcher.actor, let event = follower.watcher.operation.event(answer) else { return }
        let message: MultiEvent = follower.watcher.queue.map { .multi(.inQueue($0, event)) } ?? .queue(event)
        post(actor, message, of: follower.watcher.entry)
    }

    /// Passes the response to a watch request on to the contenders that share it. The sender has already received it.
    mutating func completeSharedWatches(
        of clientRequest: MultiRequest, _ result: Result<Void, RequestFailure>, _ client: Int
    ) {
        guard case .get(let path, watch: true) = clientRequest.request else { return }
        let following = clients[client].watchSharers.filter { $0.path == path }
        clients[client].watchSharers.removeAll { $0.path == path }
        for follower in following { answer(follower, result.map { .done }, client) }
    }

    /// Fails the contenders that share a watch request that ended without a response.
    mutating func failSharedWatches(_ client: Int) {
        let all = clients[client].watchSharers
        let lost = all.filter { !isWatchPending($0.path, client) }
        clients[client].watchSharers = all.filter { isWatchPending($0.path, client) }
        for follower in lost { answer(follower, .failure(RequestFailure(.connectionLost)), client) }
    }
}
