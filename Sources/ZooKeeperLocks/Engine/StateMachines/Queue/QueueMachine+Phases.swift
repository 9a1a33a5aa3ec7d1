import ZooKeeper

extension QueueMachine {
    /// What a contender does next.
    enum Step: Hashable, Sendable {
        case enter
        case makeParents
        case list(Own)
        case listAndWatch(Own)
        case prove(Own)
        case recover(isSecondLook: Bool)
        case adopt(name: String, queue: QueueListing)

        fileprivate var hasPlace: Bool {
            switch self {
            case .list, .listAndWatch, .prove, .adopt: true
            case .enter, .makeParents, .recover: false
            }
        }
    }

    /// Where a contender is on its way. Usually it goes from `idle` to `entering`, to `held` (after `waiting` if
    /// somebody is ahead), to `leaving` and to `ended`.
    enum Phase: Sendable {
        /// Nothing has been asked yet. Next: `entering`, or `ended` if the contender is given up.
        case idle
        /// The node is being created, and the queue is listed right after that. Next: `held` or `proving` if nobody is
        /// in the way, otherwise `waiting` or `front`; `makingParents` if the path is missing; `recovering` if the
        /// answer is lost.
        case entering(created: Result<Own, RequestFailure>?, listed: Result<QueueListing, RequestFailure>?)
        /// The path is being created. Next: `entering`.
        case makingParents
        /// The queue is listed again, because what is known of it is not enough, or too old. Next: as after `entering`.
        case listing(Own)
        /// One particular contender has to go first. Next: `held` or `proving` when it is gone, or `listing` to find
        /// out who is ahead; `entering` if somebody deletes the own node.
        case waiting(Wait)
        /// All contenders ahead hold permits, and any of them may be the next to go. Next: `listing` when somebody
        /// comes or goes.
        case front(Own)
        /// Nobody is ahead, but too little of the lease is left, so a write has to prove the session. Next: `held`.
        case proving(Own)
        /// The lock is held. With `isLost`, the lease is over, but the node may still exist. Next: `leaving` when the
        /// lock is released; `ended` when the node or the session is gone.
        case held(Own, isLost: Bool)
        /// The answer to the creation was lost, and the contender finds out whether there is a node. Next: `adopting`
        /// if there is one, otherwise `entering`.
        case recovering(
            passed: Result<Void, RequestFailure>?, listed: Result<QueueListing, RequestFailure>?, isSecondLook: Bool)
        /// A node of this attempt was found, and is read to see which session it belongs to. Next: as after `entering`.
        case adopting(name: String, queue: QueueListing)
        /// A step has failed that may succeed later. It is begun again after a pause, or with the next connection if
        /// that comes first.
        case stalled(Step)
        /// A step has to wait for the end of a pause, and is begun then.
        case resting(Step)
        /// The nodes are being removed. Next: `ended` when none is left.
        case leaving
        /// The session has expired, and the place in the queue is lost with it. Next: `entering` in the next session.
        case betweenSessions
        /// Nothing of the contender is left.
        case ended

        /// Whether the contender has a place in the queue, and waits.
        var hasPlace: Bool {
            switch self {
            case .listing, .waiting, .front, .proving, .adopting: true
            case .stalled(let step), .resting(let step): step.hasPlace
            case .idle, .entering, .makingParents, .held, .recovering, .leaving, .betweenSessions, .ended: false
            }
        }
    }
}
