internal import CZooKeeper
import Glibc
import Locking

/// Decides when to give up a server that does not answer.
///
/// The C client would wait for two thirds of the session timeout. By then the session may have ended, or the caller of
/// `connect` may have given up. A server that works answers within milliseconds, so a second is enough. At most half of
/// the addresses are given up in this way, and a single one once: if more of them are slow, the ensemble is busy, and
/// only patience helps.
struct Patience {
    enum Verdict: Equatable {
        /// The server may take this much longer.
        case wait(Duration)
        case giveUp
        /// The C client decides.
        case leaveIt
    }

    static let limit = Duration.seconds(1)

    /// The instant at which the C client began to make the connection.
    var attempt = Uptime.now
    /// The number of attempts that were given up since the last connection.
    private(set) var givenUp = 0

    /// Judges an attempt that has not led to a connection yet.
    ///
    /// - Parameter addresses: the number of addresses that the C client can try.
    mutating func judge(at now: Uptime, addresses: Int) -> Verdict {
        guard givenUp < max(1, addresses / 2) else { return .leaveIt }
        let elapsed = now - attempt
        if elapsed < Self.limit { return .wait(Self.limit - elapsed) }
        attempt = now
        // This process was suspended, which says nothing about the server.
        if elapsed > Self.limit * 1.5 { return .wait(Self.limit) }
        givenUp += 1
        return .giveUp
    }
}

extension Bridge {
    /// Has the C client try the next server if this one does not answer.
    ///
    /// - Returns: how much longer the server may take, or `nil` if the C client decides that.
    func giveUpEarly(_ pointer: OpaquePointer, _ handle: inout Handle) -> Duration? {
        guard handle.socket >= 0 else { return nil }
        guard c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE else {
            handle.patience = Patience()
            return nil
        }
        switch handle.patience.judge(at: .now, addresses: handle.hosts.addresses.count) {
        case .wait(let rest): return rest
        case .leaveIt: return nil
        case .giveUp:
            inbox.failures.expectTimeout()
            // The C client takes this for a lost connection.
            shutdown(handle.socket, Int32(SHUT_RDWR))
            return nil
        }
    }

    // MARK: The multi-threaded build

    /// The pause between two looks at what the C client's own thread does.
    private static let pauseBetweenLooks = Duration.milliseconds(200)

    /// Checks several times a second, until there is a connection, whether the C client waits for a server that does not
    /// answer. The C client's own thread sleeps meanwhile.
    func watchAttempts(_ handle: inout Handle) {
        guard client.isThreaded, !handle.isWatched else { return }
        handle.isWatched = true
        lookLater()
    }

    private func lookLater() {
        TimerThread.shared.schedule(at: .now + Self.pauseBetweenLooks) { [weak self] in self?.look() }
    }

    private func look() {
        // The timer thread does not wait for a thread that is inside the C client.
        let isWatched = handle.withLockIfAvailable { handle in
            handle.isWatched = handle.pointer.map { judgeAttempt($0, &handle) } ?? false
            return handle.isWatched
        }
        if isWatched ?? true { lookLater() }
    }

    /// - Returns: whether to look again.
    private func judgeAttempt(_ pointer: OpaquePointer, _ handle: inout Handle) -> Bool {
        let state = c.zoo_state(pointer)
        if handle.isClosing || c.is_unrecoverable(pointer) != 0 { return false }
        if state == c.ZOO_CONNECTED_STATE {
            handle.patience = Patience()
            return false
        }
        // The news of a connection may come late, when that was lost without a report.
        if inbox.content.pointee.isConnected {
            inbox.post(.linkChanged(.disconnected)) { c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE }
        }
        guard state == c.ZOO_CONNECTING_STATE || state == c.ZOO_ASSOCIATING_STATE, handle.home == nil else {
            // The next attempt has not begun.
            handle.patience.attempt = .now
            return true
        }
        handle.patience.attempt = max(handle.patience.attempt, inbox.latestAttempt.withLock { $0 })
        if handle.patience.judge(at: .now, addresses: handle.hosts.addresses.count) == .giveUp {
            leaveServer(pointer, &handle)
        }
        return true
    }

    /// Has the C client close the connection that it is making, and begin with the other servers.
    private func leaveServer(_ pointer: OpaquePointer, _ handle: inout Handle) {
        // All handles of the process write this text to the same place. If it is that of another one, the C client may
        // try the same server again.
        let server = c.zoo_get_current_server(pointer).map { String(cString: $0) }
        if let server { inbox.failures.record(ETIMEDOUT, at: server) }
        let silent = server.map(Self.address)
        let (addresses, patience) = (handle.hosts.addresses, handle.patience)
        // The C client begins with the first address of a new list.
        connect(to: addresses.filter { $0 != silent } + addresses.filter { $0 == silent }, &handle)
        handle.patience = patience
    }
}
