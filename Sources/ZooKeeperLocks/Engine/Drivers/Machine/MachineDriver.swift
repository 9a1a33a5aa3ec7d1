import ZooKeeper

/// Drives one state machine by performing its actions in the session and passing the results back as events.
///
/// Events are handled one at a time, on the thread that delivers them: a task's thread, the event loop or the timer
/// thread. If the machine is busy, the thread queues its event and returns. As a result, there is no thread switch
/// between a response and the next request, and actions are performed in the order in which the machine returned them.
protocol MachineDriver: ContenderDriver {
    associatedtype Machine: ContenderMachine
    /// The driver's own state, which the machine does not see.
    associatedtype DriverState: Sendable
    typealias Entry = SessionEntry<Self>

    var ticket: LockTicket { get }
    var lockQueue: LockQueue { get }

    /// The number of queues.
    var queueCount: Int { get }

    func withCore<R: Sendable>(_ body: (inout DriverCore<Self>) -> R) -> R
    /// Whether the contender is leaving or has left. This is a protocol requirement so that the compiler specializes its
    /// default implementation for each driver.
    var hasExitReason: Bool { get }

    func path(ofQueue queue: Int) -> NodePath
    func pathHash(ofQueue queue: Int) -> Int
    /// Returns the path of one of the contender's znodes.
    func node(_ name: String, in queue: Int) -> NodePath

    /// Returns whether the znode with this name belongs to the contender.
    func owns(_ name: String) -> Bool

    /// Returns whether a watch on this znode can be deferred because the contender holds the lock.
    func defersWatch(on name: String) -> Bool

    /// Returns whether the queue is expected to have no other contenders.
    func expectsEmptyQueue(in services: SessionServices) -> Bool

    /// - Parameter entry: The current entry; `nil` before the contender first enters the queue.
    func perform(_ action: consuming Machine.Action, of entry: Entry?)
}

extension MachineDriver {
    var hasExitReason: Bool { withCore { $0.machine.exitReason != nil } }

    var client: ZooKeeperClient { lockQueue.client }
    var configuration: QueueConfiguration { lockQueue.configuration }
    /// The deadline for a request that is sent now. The admission of calls limits the number of such requests.
    var deadline: RequestDeadline { .keepingPlace(after: client.configuration.requestTimeout) }

    func pathHash(ofQueue queue: Int) -> Int { path(ofQueue: queue).hashValue }
}

struct DriverCore<Driver: MachineDriver>: Sendable {
    var machine: Driver.Machine
    var driverState: Driver.DriverState
    /// Set until the machine has ended.
    var contender: Contender?
    /// The latest entry; `nil` before the contender first enters the queue and after it has left.
    var entry: SessionEntry<Driver>?
    /// The session events that arrived before the machine knew of the entry; `nil` once events go directly to the
    /// machine.
    var bufferedEvents: [Session.Event]?
    var observer: Session.ObserverID?
    /// The keys of a keyed lock that the contender has registered, and the entry in whose session it did so.
    var keys: (entry: SessionEntry<Driver>, ids: InlineBag<KeyTable.KeyID>)?
    /// The containers that the contender has created, which the session may delete after it has left.
    var createdContainers: [CreatedContainer] = []
    /// All znode watches requested in this session. They are all kept until the contender ends, because a later watch
    /// on the same znode may not be set yet.
    var watches = InlineBag<WatchID>()
    /// The work that is cancelled when the contender ends.
    var deferredWork = InlineBag<DeferredWork.ID>()
    /// The latest watch on each queue's children, keyed by the index of the queue.
    var listWatches: [Int: WatchID] = [:]
    /// The subscriptions that are currently active in the session.
    var subscriptions = Subscriptions()
    var monitoredNodes = ShortList<Session.MonitoredNodeID>()

    var isBusy = false
    /// Whether the contender has been notified of the outcome of its wait. The lock is never granted after that.
    var hasFinishedWait = false
    var inbox: TwoStackQueue<(event: Driver.Machine.Event, entry: SessionEntry<Driver>?)> = TwoStackQueue()
    /// Set if the task of this contender is to be resumed when the machine becomes idle.
    var contenderToResume: Contender?
    var idleHandlers: [@Sendable () -> Void] = []

    init(_ machine: consuming Driver.Machine, _ driverState: Driver.DriverState) {
        self.machine = machine
        self.driverState = driverState
    }
}
