#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import Locking

extension CClientTransport {
    /// Makes the C client try the next server if the current one has not responded in time.
    ///
    /// - Returns: How much longer to wait for the server, or `nil` if the C client's own timeout applies.
    func enforceConnectTimeout(_ pointer: OpaquePointer, _ handle: inout Handle) -> Duration? {
        guard handle.socket >= 0 else { return nil }
        guard c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE else {
            handle.connectTimeoutPolicy = ConnectTimeoutPolicy()
            return nil
        }
        if let gateway {
            // A secure handshake takes several round trips, and each gets the full time.
            handle.connectTimeoutPolicy.attemptStart = max(
                handle.connectTimeoutPolicy.attemptStart, gateway.lastProgress)
        }
        switch handle.connectTimeoutPolicy.evaluate(at: .now, addresses: serverCount(at: handle.hosts.addresses)) {
        case .wait(let remaining): return remaining
        case .keepWaiting: return nil
        case .abandon:
            inbox.failures.expect(ETIMEDOUT)
            // The C client treats this as a lost connection.
            SocketOptions.shutDown(handle.socket)
            return nil
        }
    }

    // MARK: The multi-threaded build

    /// The interval between checks on the progress of the C client's I/O thread.
    private static let monitoringInterval = Duration.milliseconds(200)

    /// Periodically checks, until the C client is connected, whether it is waiting for an unresponsive server. Its I/O
    /// thread is blocked during such a wait.
    func monitorConnectAttempts(_ handle: inout Handle) {
        guard client.isThreaded, !handle.isMonitoringConnect else { return }
        handle.isMonitoringConnect = true
        scheduleConnectCheck()
    }

    private func scheduleConnectCheck() {
        TimerThread.shared.schedule(at: .now + Self.monitoringInterval) { [weak self] in self?.runConnectCheck() }
    }

    private func runConnectCheck() {
        // Do not block the timer thread while another thread is inside the C client.
        let isWatched = handle.withLockIfAvailable { handle in
            handle.isMonitoringConnect = handle.pointer.map { checkAttempt($0, &handle) } ?? false
            return handle.isMonitoringConnect
        }
        if isWatched ?? true { scheduleConnectCheck() }
    }

    /// Abandons the current connection attempt if it has taken too long.
    ///
    /// - Returns: Whether to check again later.
    private func checkAttempt(_ pointer: OpaquePointer, _ handle: inout Handle) -> Bool {
        let state = c.zoo_state(pointer)
        if handle.isClosing || c.is_unrecoverable(pointer) != 0 { return false }
        if state == c.ZOO_CONNECTED_STATE {
            handle.connectTimeoutPolicy = ConnectTimeoutPolicy()
            return false
        }
        // A "connected" event can be delivered after that connection was already lost silently.
        if inbox.content.pointee.isConnected {
            inbox.post(.linkChanged(.disconnected)) { c.zoo_state(pointer) != c.ZOO_CONNECTED_STATE }
        }
        guard state == c.ZOO_CONNECTING_STATE || state == c.ZOO_ASSOCIATING_STATE, handle.savedHosts == nil else {
            // The next attempt has not started yet.
            handle.connectTimeoutPolicy.attemptStart = .now
            return true
        }
        handle.connectTimeoutPolicy.attemptStart = max(
            handle.connectTimeoutPolicy.attemptStart, inbox.latestAttempt.withLock { $0 })
        if handle.connectTimeoutPolicy.evaluate(at: .now, addresses: handle.hosts.addresses.count) == .abandon {
            abandonServer(pointer, &handle)
        }
        return true
    }

    /// Makes the C client abort the current connection attempt and try the other servers first.
    private func abandonServer(_ pointer: OpaquePointer, _ handle: inout Handle) {
        // All handles in the process format this string in the same buffer. If another handle has overwritten it, the C
        // client may try the same server again.
        let server = c.zoo_get_current_server(pointer).map { String(cString: $0) }
        if let server { inbox.failures.record(ETIMEDOUT, at: server) }
        let unresponsive = server.map(HostResolver.address(of:))
        let (addresses, policy) = (handle.hosts.addresses, handle.connectTimeoutPolicy)
        // The C client starts with the first address in a new list.
        connect(to: addresses.filter { $0 != unresponsive } + addresses.filter { $0 == unresponsive }, &handle)
        handle.connectTimeoutPolicy = policy
    }
}
#endif
