import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Models the driver of each session's ``LeftoverNodes``.
extension World {
    /// The contender that waits for a discarded znode.
    struct Discarder: Hashable, Sendable {
        var contender: Int
        var entry: Int
    }

    typealias Leftovers = LeftoverNodes<Discarder?>

    mutating func abandonCreate(_ prefix: String, _ number: Int) {
        contenders[number].uuids.removeLast()
        recordUUID(of: number)
        checker.abandonedPrefixes.append(prefix)
        for (name, _) in checker.nodesByName where name.hasPrefix(prefix) { recordLateCreate(name) }
        postToLeftovers(contenders[number].client, .abandoned(Self.path.appending(unchecked: prefix), nil))
    }

    /// Unless a handshake overtakes a request, the quorum write of the recovery makes the request's outcome final.
    mutating func recordLateCreate(_ name: String) {
        count(.lateCreate)
        if setting.forwardingStalls == nil, !injectedBugs.reusesUUID {
            checker.report("\(name) exists, although the recovery did not find it")
        }
    }

    mutating func postToLeftovers(_ number: Int, _ event: Leftovers.Event) {
        let session = clients[number].session
        for action in clients[number].leftovers.handle(event) {
            switch action {
            case .send(let query):
                if case .delete(let removal) = query, case .some(nil) = removal.context,
                    ContenderName(String(removal.node.name))?.isRenewer != true,
                    !checker.abandonedPrefixes.contains(where: { removal.node.name.hasPrefix($0) })
                {
                    checker.report("client \(number) removes \(removal.node), which was not abandoned")
                }
                submit(ServerRequest(query.request), for: .leftovers(client: number, session: session, query), number)
            case .finish(let node, let discarder?, let result):
                post(discarder.contender, .deleted(name: String(node.name), result), of: discarder.entry)
            case .startTimer where !injectedBugs.skipsPeriodicWrite:
                eventQueue.add(.leftoversTimer(client: number, session: session), at: now + clients[number].timeout / 2)
            case .pause(let pause):
                let length = pause.length(.zero).milliseconds
                eventQueue.add(.leftoversPause(client: number, session: session), at: now + length)
            case .reportOrphan(let node, let failure):
                checker.report("client \(number) leaves \(node) behind: \(failure.code)")
            case .finish, .startTimer, .reportOverflow: break
            }
        }
    }

    mutating func completeLeftoversRequest(_ request: Client.Request, _ result: RequestResult) {
        guard !request.isAbandoned, case .leftovers(let number, let session, let query) = request.sender,
            clients[number].session == session
        else { return }
        postToLeftovers(number, .response(query, result))
    }
}
