import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Models the driver of each session's ``LateCreates``.
extension World {
    mutating func abandonCreate(_ prefix: String, _ number: Int) {
        let uuid = contenders[number].machine.uuid
        contenders[number].uuids.removeLast()
        contenders[number].uuids.append(uuid)
        checker.abandonedPrefixes.append(prefix)
        for (name, _) in checker.nodesByName where name.hasPrefix(prefix) { recordLateCreate(name) }
        postToLateCreates(contenders[number].client, .abandoned(Self.path.appending(unchecked: prefix), ()))
    }

    /// Unless a handshake overtakes a request, the quorum write of the recovery makes the request's outcome final.
    mutating func recordLateCreate(_ name: String) {
        count(.lateCreate)
        if setting.forwardingStalls == nil, !injectedBugs.reusesUUID {
            checker.report("\(name) exists, although the recovery did not find it")
        }
    }

    mutating func postToLateCreates(_ number: Int, _ event: LateCreates<Void>.Event) {
        let session = clients[number].session
        for action in clients[number].lateCreates.handle(event) {
            switch action {
            case .send(let request):
                submit(ServerRequest(request), for: .lateCreates(client: number, session: session), number)
            case .remove(let node, _):
                note("client \(number) removes the late znode \(node)")
                if !checker.abandonedPrefixes.contains(where: { node.name.hasPrefix($0) }) {
                    checker.report("client \(number) removes \(node), which was not abandoned")
                }
                submit(.delete(node, version: nil), for: .lateRemoval(client: number, session: session), number)
            case .startTimer where !injectedBugs.skipsPeriodicWrite:
                eventQueue.add(
                    .lateCreatesTimer(client: number, session: session), at: now + clients[number].timeout / 2)
            case .startTimer, .reportOverflow: break
            }
        }
    }

    mutating func completeLateCreatesRequest(_ request: Client.Request, _ result: RequestResult) {
        guard !request.isAbandoned else { return }
        switch request.sender {
        case .lateCreates(let number, let session) where clients[number].session == session:
            postToLateCreates(number, .response(result))
        case .lateRemoval(let number, let session) where clients[number].session == session:
            guard case .failure(let failure) = result, failure.code.isTransient else { return }
            submit(request.request, for: request.sender, number)
        default: break
        }
    }
}
