/// The servers of one session in the order in which to try them, and when each may be tried again.
struct ServerRotation: Sendable {
    struct Server: Sendable {
        let target: ServerTarget
        var retryTime = Uptime.origin
        /// Until then, the server is tried only if no other is left. A silent handshake blocks all other attempts.
        var avoidedUntil = Uptime.origin
        /// The number of failed attempts since the session's last connection.
        var failureCount = 0
        /// How many of those were handshakes without a response.
        var silenceCount = 0
        /// Whether the server has closed a handshake, as it does during an election.
        var mayBeElecting = false
    }

    private var servers: [Server] = []

    var targets: [ServerTarget] { servers.map(\.target) }
    var silenceCount: Int { servers.reduce(0) { $0 + $1.silenceCount } }

    /// Replaces the servers, and puts the new ones first. Returns whether there are any new ones.
    @discardableResult
    mutating func replace(with wanted: [ServerTarget]) -> Bool {
        var seen = Set(targets)
        let added = wanted.filter { seen.insert($0).inserted }
        servers = added.map { Server(target: $0) } + servers.filter { wanted.contains($0.target) }
        return !added.isEmpty
    }

    /// Returns the next server to try and the earliest time for it, or `nil` if all are being tried already.
    ///
    /// - Parameter pending: The servers whose TCP connections are still opening, with the latest one last. Its address
    ///   family may be broken, so an untried address of the other family goes next, as in RFC 8305.
    func next(at now: Uptime, besides pending: [ServerTarget]) -> (target: ServerTarget, time: Uptime)? {
        let idle = servers.filter { !pending.contains($0.target) }
        // A server is avoided only while another one can be tried instead.
        let hasAlternative = idle.contains { $0.avoidedUntil <= now }
        let candidates = idle.map {
            (target: $0.target, time: max(now, $0.retryTime, hasAlternative ? $0.avoidedUntil : now))
        }
        let untried = idle.first {
            $0.failureCount == 0 && $0.avoidedUntil <= now && $0.target.isIPv6 != pending.last?.isIPv6
        }
        return untried.map { ($0.target, now) } ?? candidates.min { $0.time < $1.time }
    }

    func silenceCount(of target: ServerTarget) -> Int { servers.first { $0.target == target }?.silenceCount ?? 0 }

    func mayBeReplacing(_ target: ServerTarget) -> Bool { servers.contains { $0.target != target && $0.mayBeElecting } }

    mutating func update(_ target: ServerTarget, _ change: (inout Server) -> Void) {
        if let index = servers.firstIndex(where: { $0.target == target }) { change(&servers[index]) }
    }

    mutating func moveToFront(where isMoved: (ServerTarget) -> Bool) {
        servers = servers.filter { isMoved($0.target) } + servers.filter { !isMoved($0.target) }
    }

    mutating func moveToBack(_ target: ServerTarget) { moveToFront { $0 != target } }

    /// Forgets all failures, and prepares the order for the time when the connection to `target` ends.
    mutating func recordConnection(to target: ServerTarget) {
        servers = targets.map { Server(target: $0) }
        moveToFront { $0.isIPv6 == target.isIPv6 }
        moveToBack(target)
    }
}
