import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models how `QueueDriver` wakes a semaphore's waiters, with touches and with shared listings.
extension World {
    mutating func read(_ name: String, for sender: Client.Sender, _ client: Int) {
        submit(.get(Self.path.appending(unchecked: name), watch: false), for: sender, client)
    }

    mutating func shareListing(in result: Result<Reply, TransportError>, _ client: Int) {
        guard case .semaphore(let permits, _) = setting.recipe, case .success(.children(let names, let stat)) = result
        else { return }
        let listing = QueueListing(names)
        let basis = QueueFront.Basis(stat, epoch: clients[client].epoch)
        if setting.probesFront { clients[client].front = QueueFront(listing, basis, permits: permits) }
        for number in attached(to: client) { post(number, .listingShared(listing), of: contenders[number].entry) }
    }

    mutating func completeTouchRead(_ request: Client.Request, _ result: RequestResult, _ client: Int) {
        guard case .get(let node, _) = request.request, !request.isAbandoned else { return }
        switch request.sender {
        case .followerTouch:
            guard let write = PermitTouch.request(for: node, after: result) else { return }
            submit(ServerRequest(write), for: .followerTouch, client)
        case .touchCheck(let contender, let entry) where PermitTouch.isTouched(result, record: [], injectedBugs.queue):
            post(contender, .foundTouched(String(node.name)), of: entry)
        default: break
        }
    }
}
