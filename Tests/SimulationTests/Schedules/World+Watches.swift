import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Models how `Session.joinWatch` shares watches between contenders of one session.
extension World {
    /// A contender that is waiting for the response to another contender's watch request.
    struct WatchSharer {
        var contender: Int
        var entry: Int
        var operation: QueueOperation
        var path: NodePath
    }

    /// Shares an existing or pending watch if possible. Returns `true` if no request needs to be sent.
    mutating func join(_ number: Int, _ operation: QueueOperation) -> Bool {
        guard let name = operation.sharableWatchNode, !contenders[number].machine.isOwn(name) else { return false }
        let client = contenders[number].client
        let follower = WatchSharer(
            contender: number, entry: contenders[number].entry, operation: operation,
            path: Self.path.appending(unchecked: name))
        if clients[client].watchedHere.contains(follower.path) {
            answer(follower, .success(()), client)
        } else if isWatchPending(follower.path, client) {
            guard !injectedBugs.joinsWatchesTooEarly else {
                answer(follower, .success(()), client)
                return true
            }
            clients[client].watchSharers.append(follower)
        } else {
            return false
        }
        checker.watchesJoined += 1
        return true
    }

    private func isWatchPending(_ path: NodePath, _ client: Int) -> Bool {
        (clients[client].outstanding + clients[client].parked).contains { $0.request == .get(path, watch: true) }
    }

    private mutating func answer(_ follower: WatchSharer, _ result: Result<Void, RequestFailure>, _ client: Int) {
        let watcher = Client.Watcher.contender(follower.contender, entry: follower.entry, follower.operation)
        if case .success = result { _ = clients[client].watches.join(watcher, at: follower.path) }
        post(follower.contender, follower.operation.event(result.map { .done }), of: follower.entry)
    }

    /// Passes the response to a watch request on to the contenders that share it. The sender has already received it.
    mutating func completeSharedWatches(
        of request: ServerRequest, _ result: Result<Void, RequestFailure>, _ client: Int
    ) {
        guard case .get(let path, watch: true) = request else { return }
        let following = clients[client].watchSharers.filter { $0.path == path }
        clients[client].watchSharers.removeAll { $0.path == path }
        for follower in following { answer(follower, result, client) }
    }

    /// Fails the contenders that share a watch request that ended without a response.
    mutating func failSharedWatches(_ code: ZooKeeperError.Code, _ client: Int) {
        let all = clients[client].watchSharers
        let lost = all.filter { !isWatchPending($0.path, client) }
        clients[client].watchSharers = all.filter { isWatchPending($0.path, client) }
        for follower in lost { answer(follower, .failure(RequestFailure(code)), client) }
    }
}
