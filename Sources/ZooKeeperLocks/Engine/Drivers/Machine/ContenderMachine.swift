import ZooKeeper

/// A pure state machine that makes a contender's decisions. It takes events and returns actions.
protocol ContenderMachine: Sendable {
    associatedtype Event: ContenderEvent
    associatedtype Action: Sendable

    var isEnded: Bool { get }
    var exitReason: QueueMachine.ExitReason? { get }
    var hasWaited: Bool { get }
    var subscriptions: Subscriptions { get }
    /// Empty between events. The driver can store an emptied result here, so that the next event reuses its capacity.
    var actions: [Action] { get set }

    func hasWaited(inQueue queue: Int) -> Bool
    /// - Parameter leaseIsValid: Whether the session's lease has enough time left for a new grant.
    mutating func handle(_ event: Event, leaseIsValid: Bool) -> [Action]
}

/// The events that every machine handles.
protocol ContenderEvent: Sendable {
    static func enter(uuid: String, isConnected: Bool, expectsEmptyQueue: Bool) -> Self
    static var connected: Self { get }
    static var suspended: Self { get }
    static func sessionEnded(_ code: ZooKeeperError.Code) -> Self
    static func giveUp(_ reason: QueueMachine.ExitReason) -> Self
    static func foundBusy(queue: Int, _ position: QueueView.Ahead) -> Self
    static func renewal(queue: Int, _ event: RenewalEvent) -> Self
    static var cleanupTimedOut: Self { get }
    static var release: Self { get }
    static func leaseEnded(_ reason: LossReason) -> Self
    /// Wraps an event for the queue with the given index.
    static func inQueue(_ queue: Int, _ event: QueueMachine.Event) -> Self
}
