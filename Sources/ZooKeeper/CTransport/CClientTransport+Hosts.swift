#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Locking

/// Manages the list of servers that the C client connects to.
extension CClientTransport {
    /// A loopback address on which no server listens. Its host must differ from that of every real server, because the
    /// C client keeps its connection if the new list contains the same host, even with a different port.
    static let unreachableHost = "127.255.255.254:1"

    /// The numeric addresses to connect to.
    var hosts: [String] { handle.withLock { ($0.savedHosts ?? $0.hosts.addresses) + $0.deferredHosts } }

    /// Returns how many servers the addresses lead to. Behind a TLS proxy, each host name can be another one.
    func serverCount(at addresses: [String]) -> Int {
        gateway.map { addresses.flatMap($0.routes).count } ?? addresses.count
    }

    /// Replaces the numeric addresses to connect to. The C client may move to another server to balance the load.
    ///
    /// - Parameter keepsOthers: Whether to keep the previous addresses and try them after the new ones.
    func setHosts(_ addresses: [String], keepingOthers keepsOthers: Bool = false) {
        guard !addresses.isEmpty else { return }
        handle.withLock { setHosts(addresses, keepingOthers: keepsOthers, &$0) }
    }

    /// Adds addresses without disturbing a connection.
    ///
    /// When its list grows, the C client may move to another server, which fails the requests in flight. While it is
    /// connected, the new addresses are therefore deferred until ``applyDeferredHosts()``.
    func addHosts(_ addresses: [String]) {
        handle.withLock { handle in
            let known = (handle.savedHosts ?? handle.hosts.addresses) + handle.deferredHosts
            handle.deferredHosts += addresses.filter { !known.contains($0) }
            applyDeferredHosts(&handle)
        }
    }

    /// Passes the deferred addresses to the C client, unless it is connected.
    func applyDeferredHosts() { handle.withLock { applyDeferredHosts(&$0) } }

    private func applyDeferredHosts(_ handle: inout Handle) {
        guard let pointer = handle.pointer, !handle.deferredHosts.isEmpty else { return }
        if c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE { return applyUserTimeout(pointer, handle) }
        setHosts([], keepingOthers: true, &handle)
    }

    private func setHosts(_ addresses: [String], keepingOthers keepsOthers: Bool, _ handle: inout Handle) {
        let previous = keepsOthers ? handle.deferredHosts + (handle.savedHosts ?? handle.hosts.addresses) : []
        let addresses = addresses + previous.filter { !addresses.contains($0) }
        handle.deferredHosts = []
        if handle.savedHosts != nil { return handle.savedHosts = addresses }
        // Skip an unchanged list, because the C client may reconnect even if the addresses are the same.
        if Set(addresses) != Set(handle.hosts.addresses) { connect(to: addresses, &handle) }
    }

    func connect(to addresses: [String], _ handle: inout Handle) {
        // Keep the connection of a closing session, which needs it to send the close request.
        guard let pointer = handle.pointer, !handle.isClosing else { return }
        // Put new servers first, so that load balancing moves the client to one of them.
        let previous = handle.hosts.addresses
        let addresses = addresses.filter { !previous.contains($0) } + addresses.filter { previous.contains($0) }
        let list = Self.serverList(addresses, after: handle.hosts)
        handle.hosts = (addresses, list.count)
        if handle.savedHosts == nil { inbox.failures.track(addresses) }
        handle.connectTimeoutPolicy = ConnectTimeoutPolicy()
        let servers = list.joined(separator: ",")
        // The C client ignores ports when it compares servers, so it may stay connected to one that is not listed.
        let isListed = inbox.content.pointee.server.map { addresses.contains(HostResolver.address(of: $0)) } ?? true
        let isConnected = inbox.collect {
            if isListed, c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE {
                _ = c.zoo_set_servers(pointer, servers)
                if c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE { return true }
            }
            // The C client would first try every entry for the new servers, which may be unresponsive. Setting an
            // unrelated address first makes it treat all servers as new. This also aborts a connection attempt in
            // progress, whose server may never respond.
            _ = c.zoo_set_servers(pointer, Self.unreachableHost)
            // The multi-threaded build's I/O thread usually wakes only after the next call. It may then still remember
            // the previous server, and step through the new list two entries at a time.
            if !client.isThreaded { forgetLastServer(pointer) }
            _ = c.zoo_set_servers(pointer, servers)
            return false
        }
        if isConnected { return applyUserTimeout(pointer, handle) }
        if client.isThreaded { return wakeAfterSilentDisconnect(pointer) }
        // The C client has closed the socket.
        handle.socket = -1
        scheduleWakeup(after: .zero, &handle)
    }

    /// Orders and repeats the addresses so that the C client (3.8.0) almost never tries the same one twice in a row.
    ///
    /// A server that accepts a connection but does not respond can use up two thirds of the session timeout, so trying
    /// it twice would let the session expire. The list accounts for these behaviours of the C client:
    ///
    /// - It tries the entries in order until the first connection, and again after a list change closes a connection.
    ///   Otherwise it advances by two entries after each lost connection, starting from the entry after that of the
    ///   first connection. It pauses only when the last entry has failed, and may never reach that entry if the list
    ///   has an even length (ZOOKEEPER-2466).
    /// - An attempt can fail for reasons unrelated to its server (see `handleSilentDisconnect`), so each address
    ///   appears several times.
    /// - With an even number of addresses, it would try only every second address for a long time, and those may all
    ///   belong to one machine. Adjacent addresses are therefore swapped in every second repetition.
    /// - It treats a list as unchanged if it has the same length as the previous one and contains all of its hosts,
    ///   regardless of their ports.
    static func serverList(_ addresses: [String], after previous: (addresses: [String], count: Int)) -> [String] {
        let count = addresses.count
        guard count > 0 else { return [] }
        func host(_ address: String) -> String { HostResolver.split(address).host }
        // The length is odd, so that the C client reaches the last entry. It also ensures that the addresses keep
        // their intended order when the C client wraps around from the last entry to the first.
        var length = count == 1 ? 1 : count == 2 ? 7 : count % 2 == 0 ? 3 * count - 1 : 3 * count
        let hosts = Set(addresses.map(host))
        if length == previous.count, previous.addresses.allSatisfy({ hosts.contains(host($0)) }) { length += 2 * count }
        return (0..<length).map { position in
            // Alternating two addresses would put the same one in every second entry, so use a b a a b b a a b …
            if count == 2 { return addresses[position == 0 || position % 4 > 1 ? 0 : 1] }
            let (round, index) = position.quotientAndRemainder(dividingBy: count)
            return addresses[count % 2 == 0 && round % 2 == 1 ? index ^ 1 : index]
        }
    }

    func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? {
        ServerQuery.firstBytes(from: address, after: request)
    }

    /// Drops the connection, and stays disconnected until a matching call of ``resumeConnection()``.
    func suspendConnection() {
        handle.withLock { handle in
            handle.suspensionCount += 1
            if client.isThreaded { useUnreachableHost(&handle) }
            scheduleWakeup(after: .zero, &handle)
        }
    }

    func resumeConnection() {
        handle.withLock { handle in
            handle.suspensionCount -= 1
            if client.isThreaded, !handle.isSuspended { restoreHosts(&handle) }
            scheduleWakeup(after: .zero, &handle)
        }
    }
}
#endif
