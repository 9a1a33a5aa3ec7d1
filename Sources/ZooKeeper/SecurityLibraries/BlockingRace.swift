#if canImport(Glibc)
import Glibc

/// Races TCP connections to the addresses of one server, as RFC 8305 describes. Use it only on a dedicated thread.
struct BlockingRace {
    typealias Connection = (address: String, socket: StreamSocket)

    private var untried: [String]
    private let delay: Duration
    /// The attempts that have neither succeeded nor failed.
    private(set) var pending: [Connection] = []
    private(set) var failures: [ConnectionFailure] = []

    /// - Parameter delay: The head start of each attempt over the next one.
    init(_ addresses: [String], delay: Duration = .milliseconds(250)) {
        untried = Self.alternatingFamilies(addresses)
        self.delay = delay
    }

    static func alternatingFamilies(_ addresses: [String]) -> [String] {
        func isIPv6(_ address: String) -> Bool { HostResolver.split(address).host.contains(":") }
        let preferred = addresses.filter { isIPv6($0) == addresses.first.map(isIPv6) }
        let others = addresses.filter { !preferred.contains($0) }
        return addresses.indices.flatMap { preferred.dropFirst($0).prefix(1) + others.dropFirst($0).prefix(1) }
    }

    /// Returns the next connection that is established, or `nil` if none is left or `deadline` has passed.
    mutating func next(until deadline: Uptime) -> Connection? {
        while Uptime.now < deadline, !(untried.isEmpty && pending.isEmpty) {
            if !untried.isEmpty {
                let address = untried.removeFirst()
                do {
                    pending.append((address, try StreamSocket(connectingTo: address)))
                } catch {
                    record(error, at: address)
                    continue
                }
            }
            guard let index = waitForAttempt(until: deadline) else { continue }
            let connection = pending.remove(at: index)
            let failure = ConnectionFailure(number: connection.socket.pendingError)
            // A server that has already closed the connection did accept it.
            if failure.number == 0 || failure.number == ECONNRESET { return connection }
            record(failure, at: connection.address)
        }
        return nil
    }

    /// Returns the index of a pending attempt that has succeeded or failed. Returns `nil` if none has done so when the
    /// next address is due, `deadline` has passed or a signal interrupts the wait.
    private func waitForAttempt(until deadline: Uptime) -> Int? {
        var entries = pending.map { pollfd(fd: $0.socket.descriptor, events: Int16(POLLOUT), revents: 0) }
        let wait = max(.zero, untried.isEmpty ? deadline - .now : min(delay, deadline - .now))
        let roundedUpMilliseconds = Int32(clamping: wait.milliseconds + 1)
        poll(&entries, nfds_t(pending.count), roundedUpMilliseconds)
        return entries.firstIndex { $0.revents != 0 }
    }

    mutating func record(_ failure: ConnectionFailure, at address: String) {
        failures.append(failure.on(ServerRoute(address: HostResolver.display(address))))
    }
}
#endif
