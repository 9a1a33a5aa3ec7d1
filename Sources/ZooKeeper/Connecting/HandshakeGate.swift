import _ZooKeeperMutex

/// Limits how many handshakes the process has in progress with each server.
///
/// If hundreds of clients shared the CPU of both sides equally, all of their handshakes would time out and start again.
/// The limit is for each server, so that a silent one does not delay the failover to the others.
final class HandshakeGate: Sendable {
    private struct Line {
        var waiting: [Int] = []
        var running: [(ticket: Int, start: Uptime)] = []
        var successes = 0
    }

    static let shared = HandshakeGate(limit: 16)

    /// A handshake that takes longer is blocked, for example by the KDC, and no longer counts.
    private static let maximumDuration = Duration.seconds(5)

    private let limit: Int
    private let state = Locked<(lines: [ServerRoute: Line], lastTicket: Int)>(([:], 0))

    init(limit: Int) { self.limit = limit }

    /// Joins a server's line. Call ``waitingPosition(of:_:)`` until it admits the handshake, and then
    /// ``leave(_:_:hasSucceeded:)`` in every case.
    func takeTicket(for server: ServerRoute) -> Int {
        state.withLock { state in
            state.lastTicket += 1
            state.lines[server, default: Line()].waiting.append(state.lastTicket)
            return state.lastTicket
        }
    }

    /// Returns how long to wait before checking again whether there is room.
    static func pollingInterval(ahead: Int) -> Duration { .milliseconds(min(5 + ahead, 250)) }

    /// Admits the handshake with this ticket if it and those that wait ahead of it fit within the limit on concurrent
    /// handshakes with `server`.
    ///
    /// - Returns: `nil` if the handshake need not wait. Otherwise, the number of tickets ahead, and the number of
    ///   successful handshakes in the server's line, whose growth shows that the line is moving.
    func waitingPosition(of ticket: Int, _ server: ServerRoute) -> (ahead: Int, successes: Int)? {
        state.withLock { state in
            // A server has no line once all of its tickets have left, so there is nothing to wait for.
            guard var line = state.lines.removeValue(forKey: server) else { return nil }
            defer { state.lines[server] = line }
            let ahead = line.waiting.firstIndex(of: ticket) ?? 0
            let now = Uptime.now
            let free = limit - line.running.count { now - $0.start < Self.maximumDuration }
            guard ahead < free else { return (ahead, line.successes) }
            line.waiting.removeAll { $0 == ticket }
            line.running.append((ticket, now))
            return nil
        }
    }

    func leave(_ ticket: Int, _ server: ServerRoute, hasSucceeded: Bool) {
        state.withLock { state in
            guard var line = state.lines.removeValue(forKey: server) else { return }
            line.waiting.removeAll { $0 == ticket }
            line.running.removeAll { $0.ticket == ticket }
            if hasSucceeded { line.successes += 1 }
            if !line.waiting.isEmpty || !line.running.isEmpty { state.lines[server] = line }
        }
    }
}
