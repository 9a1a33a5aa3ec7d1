@testable import ZooKeeper
@testable import ZooKeeperLocks

/// Runs a stream of calls through the production ``AdmissionQueue`` in virtual time, which is in milliseconds.
///
/// The server handles one entry in each millisecond, even that of a call that has expired.
struct AdmissionLoad {
    struct Call {
        var arrival: Int
        var path: String
        var bytes = 100
        var hold = 1
        var timeout: Int?
        var avoidsLongQueue = false
    }

    private enum Event { case arrive, respond, expire, release }

    /// The time of each call's grant, if it got one.
    private(set) var grants: [Int?]
    /// The number of znodes in the longest queue, at each time.
    private(set) var queueLengths: [Int] = []

    private let calls: [Call]
    private var queue: AdmissionQueue<Int>
    private var conditions = AdmissionConditions(now: .origin, sessionTimeout: .seconds(10))
    private var events: [Int: [(Event, Int)]] = [:]
    private var tickets = [Int: UInt64]()
    private var admissions = [Int: Int]()
    private var contenders: [String: [Int]] = [:]
    private var now = 0
    private var serverFree = 0

    init(_ calls: [Call], limit: Int = 160_000, until end: Int, removing rule: AdmissionQueue<Int>.Rule?) {
        (self.calls, grants, queue) = (calls, calls.map { _ in nil }, AdmissionQueue(limit: limit, removedRule: rule))
        for (id, call) in calls.enumerated() { events[call.arrival, default: []].append((.arrive, id)) }
        while now < end {
            conditions.now = .origin + .milliseconds(now)
            for (event, id) in events.removeValue(forKey: now) ?? [] { handle(event, id) }
            if now % 1_000 == 0 { _ = queue.refresh() }
            while let (id, verdict) = queue.next(conditions) { if verdict == .admitted { send(id) } }
            queueLengths.append(contenders.values.lazy.map(\.count).max() ?? 0)
            now += 1
        }
    }

    func grantCount(in times: Range<Int>) -> Int { grants.count { $0.map(times.contains) ?? false } }

    private mutating func handle(_ event: Event, _ id: Int) {
        let call = calls[id]
        switch event {
        case .arrive:
            var demand = AdmissionDemand(kind: .exclusive, path: NodePath(unchecked: call.path), bytes: call.bytes)
            demand.locks.add(call.path.hashValue)
            demand.avoidsLongQueue = call.avoidsLongQueue
            demand.timeout = call.timeout.map { (.milliseconds($0), conditions.now + .milliseconds($0)) }
            let (ticket, verdict) = queue.request(demand, for: id, conditions)
            tickets[id] = ticket
            if verdict == .admitted { send(id) }
            if let timeout = call.timeout { events[now + timeout, default: []].append((.expire, id)) }
        case .respond:
            conditions.writeLatency = admissions.removeValue(forKey: id).map { .milliseconds(now - $0) }
            guard now - call.arrival < call.timeout ?? .max, let ticket = tickets[id] else { return leave(id) }
            queue.advance(ticket, to: .waiting, conditions)
            contenders[call.path, default: []].append(id)
            grantIfFree(call.path)
        case .expire: if grants[id] == nil, admissions[id] == nil { leave(id) }
        case .release: leave(id)
        }
    }

    private mutating func send(_ id: Int) {
        (admissions[id], serverFree) = (now, max(serverFree, now) + 1)
        events[serverFree + 2, default: []].append((.respond, id))
    }

    private mutating func grantIfFree(_ path: String) {
        guard let id = contenders[path]?.first else { return contenders[path] = nil }
        guard grants[id] == nil, let ticket = tickets[id] else { return }
        grants[id] = now
        queue.advance(ticket, to: .settled, conditions)
        events[now + calls[id].hold, default: []].append((.release, id))
    }

    private mutating func leave(_ id: Int) {
        if let ticket = tickets.removeValue(forKey: id) { _ = queue.remove(ticket, conditions) }
        contenders[calls[id].path]?.removeAll { $0 == id }
        grantIfFree(calls[id].path)
    }
}
