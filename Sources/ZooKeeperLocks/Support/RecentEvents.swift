import ZooKeeper

/// A bounded set whose members expire. It holds hints, so forgetting one costs requests but is never unsafe.
struct RecentEvents<Event: Hashable & Sendable>: Sendable {
    static var maximumCount: Int { 1024 }

    private var expiries: [Event: Uptime] = [:]

    func contains(_ event: Event, at now: Uptime) -> Bool { expiries[event].map { now < $0 } ?? false }

    mutating func insert(_ event: Event, until expiry: Uptime) {
        if expiries.count == Self.maximumCount, expiries[event] == nil {
            let median = expiries.values.sorted()[Self.maximumCount / 2]
            expiries = expiries.filter { $0.value > median }
        }
        expiries[event] = expiry
    }

    mutating func remove(_ event: Event) { expiries[event] = nil }
}
