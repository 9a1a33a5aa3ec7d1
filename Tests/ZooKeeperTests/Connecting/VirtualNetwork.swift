import Testing

@testable import ZooKeeper

/// Runs a `ConnectionPolicy` with a 12 s session timeout against scripted servers. Times are in milliseconds.
struct VirtualNetwork {
    enum Server {
        case works(dial: Int = 0, handshake: Int = 0)
        case refuses
        case dropsPackets
        /// Accepts connections, but never responds.
        case silent
        case fails(ConnectionFailure)
    }

    var policy: ConnectionPolicy
    var servers: [String: Server]
    private(set) var now = 0
    private(set) var dials: [String] = []
    private(set) var dialTimes: [Int] = []
    private(set) var handshakes: [String] = []
    private(set) var open: Set<ConnectionPolicy.Attempt> = []
    private(set) var userTimeout: Duration?
    private(set) var end: ZooKeeperError.Code?
    private var owner: ConnectionPolicy.Attempt?
    private var events: [(time: Int, apply: (inout ConnectionPolicy, Uptime) -> Void)] = []

    /// - Parameter hasLease: Whether the session is reconnecting, and so in a hurry.
    init(_ servers: [(String, Server)], hasLease: Bool = false) {
        self.servers = Dictionary(uniqueKeysWithValues: servers)
        policy = ConnectionPolicy(
            targets: servers.map { ServerTarget($0.0) }, urgentLimit: hasLease ? .seconds(1) : nil)
        policy.sessionTimeout = .seconds(12)
    }

    static func connected(_ addresses: String...) -> Self {
        var network = Self(addresses.map { ($0, .works()) })
        network.run()
        (network.dials, network.dialTimes, network.handshakes) = ([], [], [])
        network.policy.earliestDial = .origin
        return network
    }

    var instant: Uptime { .origin + .milliseconds(now) }
    var server: String? { policy.connection?.target.address }
    var order: [String] { policy.rotation.targets.map(\.address) }

    mutating func pauseProcess(for time: Int) { now += time }

    /// Runs until the policy has nothing left to wait for, or until `limit`.
    mutating func run(until limit: Int = 60_000) {
        while true {
            switch policy.nextAction(at: instant) {
            case .dial(let attempt): dial(attempt)
            case .handshake(let attempt): startHandshake(attempt)
            case .close(let attempt):
                open.remove(attempt)
                if owner == attempt { owner = nil }
            case .setUserTimeout(let timeout): userTimeout = timeout
            case .checkSettings: break
            case .endSession(let code): end = code
            case .wait(let due):
                guard let due else { return }
                events.sort { $0.time < $1.time }
                let next = min(max(now + 1, Int((due - .origin).milliseconds)), events.first?.time ?? .max)
                now = max(now, min(next, limit))
                guard next <= limit else { return }
                if events.first?.time == next { events.removeFirst().apply(&policy, instant) }
            }
        }
    }

    private mutating func dial(_ attempt: ConnectionPolicy.Attempt) {
        dials.append(attempt.target.address)
        dialTimes.append(now)
        open.insert(attempt)
        switch servers[attempt.target.address, default: .works()] {
        case .works(let delay, _): events.append((now + delay, { policy, _ in policy.recordDial(attempt) }))
        case .silent, .fails: policy.recordDial(attempt)
        case .refuses: policy.recordFailure(attempt, .closed, at: instant)
        case .dropsPackets: break
        }
    }

    private mutating func startHandshake(_ attempt: ConnectionPolicy.Attempt) {
        #expect(owner == nil, "two connections would take the session from each other")
        owner = attempt
        handshakes.append(attempt.target.address)
        switch servers[attempt.target.address, default: .works()] {
        case .works(_, let delay):
            events.append((now + delay, { policy, _ in policy.recordConnection(attempt, timeout: .seconds(12)) }))
        case .fails(let failure): policy.recordFailure(attempt, failure, at: instant)
        case .silent, .refuses, .dropsPackets: break
        }
    }
}
