import ZooKeeper

/// The events that a contender is told of, and the actions that it asks for.
extension QueueMachine {
    enum Event: Sendable {
        /// Enter the queue in the current session. `uuid` was never used before. `isVacant` means that nobody else is
        /// expected in the queue.
        case enter(uuid: String, isConnected: Bool, isVacant: Bool = false)
        /// Begin in a place that somebody else has taken; see ``isPlaced``.
        case placed(Own, uuid: String, isConnected: Bool, Result<QueueListing, RequestFailure>)
        /// The own node was created, or the request has failed. `isFirst` means that it is certain that nobody is
        /// ahead.
        case created(Result<Own, RequestFailure>, isFirst: Bool = false)
        case listed(step: Int, Result<QueueListing, RequestFailure>)
        case parentsMade(step: Int, Result<Void, RequestFailure>)
        /// The node exists, and is watched from now on. The failure `noNode` means that it is gone.
        case watched(String, Result<Void, RequestFailure>)
        /// A watch has fired.
        case changed(String, WatchEvent.Kind)
        /// Somebody has written a request to give up the lock into this node, which is the contender's own.
        case revocationRequested(String, RevocationRequest)
        case looked(step: Int, Result<ParentData, RequestFailure>)
        /// The answer to a write to the own node.
        case poked(String, Result<Void, RequestFailure>)
        /// The writer that holds the lock wants to be a reader from now on.
        case downgrade
        /// The reader's node has taken the place of the writer's, or the request has failed.
        case replaced(String, Result<Void, RequestFailure>)
        /// A holder in the same session has finished, and its node is about to be deleted.
        case predecessorYielded(String)
        case proved(step: Int, Result<Void, RequestFailure>)
        /// This node was found to be gone. It may be an earlier node of the contender, which has another one by now.
        case nodeGone(String)
        /// The lease can no longer be trusted, although no end of the session was reported.
        case leaseEnded(LossReason)
        case flushed(step: Int, Result<Void, RequestFailure>)
        /// `isOurs` means that the node belongs to the current session.
        case nodeRead(step: Int, Result<(czxid: Int64, isOurs: Bool), RequestFailure>)
        case deleted(name: String, Result<Void, RequestFailure>)
        case paused(step: Int)
        case connected
        case suspended
        case sessionEnded(ZooKeeperError.Code)
        case giveUp(Departure)
        /// The caller that has given up or released has waited long enough for the clean-up.
        case patienceEnded
        case release
    }

    enum Action: Hashable, Sendable {
        /// Create the contender's node. A `list` follows without waiting for the answer, unless nobody else is
        /// expected.
        case create(prefix: String)
        case list(step: Int)
        /// List the queue, and watch for contenders that come and go. A change is reported as one of
        /// ``QueueMachine/allChildren``.
        case listAndWatch(step: Int)
        case makeParents(step: Int)
        /// Read a node and watch it. `exists` would not do: it leaves a watch behind on a node that is gone, and
        /// reports nothing about a node that the contender may not read.
        case watch(String)
        /// Read the parent's data.
        case look(step: Int)
        /// Write to the own node without changing its data, so that whoever watches it looks at the queue again.
        case poke(String)
        /// In one transaction: create a reader's node and delete the writer's.
        case replace(String, with: String)
        /// Report the result of a downgrade.
        case tellDowngrade(Result<Own, RequestFailure>)
        /// Make a write that proves that the session lives and that the own node exists.
        case prove(Own, step: Int)
        /// Make a write that changes nothing and that a quorum agrees to. By then, whatever was sent over a lost
        /// connection has been executed, or never will be. (`sync` proves nothing, since even a deposed leader answers
        /// it.)
        case flush(step: Int)
        case readNode(String, step: Int)
        /// Delete a node. `recording` means that the same transaction records it in the parent as the last head.
        case delete(String, recording: Bool)
        /// The body has ended. If the next contender is in the same session, it can be told before the deletion.
        case yield(Own)
        /// Wait, and come back with `paused`.
        case pause(Pause, step: Int)
        // Indirect, since this is several times as large as the others.
        indirect case tellPosition(Own, QueueView)
        case grant(Own)
        /// Tell the holder that its lease is over, although nobody has released it.
        case lose(LossReason)
        /// Tell the holder that it is asked to give up the lock.
        case tellRevocation(RevocationRequest)
        /// Resume the callers that wait for the acquire or the release.
        case depart(Departure, QueueView.Ahead?)
        /// The session is over. Come back with `enter` in the next one.
        case awaitSession
        /// The place in the queue is lost, or there are two of them, and a ``MultiLockMachine`` has to take a new one.
        /// This is the last action.
        case displaced
        /// Report a node that could not be removed. It stays until the session ends.
        case leaveBehind(String, RequestFailure)
        /// Report that the own node may not be written to, so that whoever is behind learns late of free permits.
        case cannotPoke(String, RequestFailure)
        /// Nothing of this contender is left.
        case end
    }

    enum Pause: Hashable, Sendable {
        /// The server was too busy, or something unexpected went wrong. Try again soon, with pauses that grow.
        case backOff(attempt: Int)
        /// Long enough that a request sent over a lost connection can no longer be executed.
        case untilStragglersAreGone
        /// Until another proof can make the lease valid.
        case untilNextProof
    }
}
