internal import CZooKeeper
import Glibc
import Locking

/// The servers that the C client connects to.
extension Bridge {
    /// An address of this machine where nobody listens. Its host is different from that of every server: the C client keeps
    /// its connection if the new list has a server with the same host, whatever the port.
    static let nowhere = "127.255.255.254:1"

    /// The numeric addresses to connect to.
    var hosts: [String] { handle.withLock { ($0.home ?? $0.hosts.addresses) + $0.spareHosts } }

    /// Replaces the numeric addresses to connect to. The C client may move the connection for balance.
    ///
    /// - Parameter keepsOthers: whether to try the former addresses, too, after the new ones.
    func setHosts(_ addresses: [String], keepingOthers keepsOthers: Bool = false) {
        guard !addresses.isEmpty else { return }
        handle.withLock { setHosts(addresses, keepingOthers: keepsOthers, &$0) }
    }

    /// Adds addresses without disturbing a connection.
    ///
    /// Given a longer list, the C client may move to another server, which fails the requests in flight. So while it is
    /// connected, the addresses are held back until ``useSpareHosts()``.
    func addHosts(_ addresses: [String]) {
        handle.withLock { handle in
            let known = (handle.home ?? handle.hosts.addresses) + handle.spareHosts
            handle.spareHosts += addresses.filter { !known.contains($0) }
            useSpareHosts(&handle)
        }
    }

    /// Gives the C client the addresses that were held back, unless it is connected.
    func useSpareHosts() { handle.withLock { useSpareHosts(&$0) } }

    private func useSpareHosts(_ handle: inout Handle) {
        guard let pointer = handle.pointer, !handle.spareHosts.isEmpty else { return }
        if c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE { return limitSilence(pointer, handle) }
        setHosts([], keepingOthers: true, &handle)
    }

    private func setHosts(_ addresses: [String], keepingOthers keepsOthers: Bool, _ handle: inout Handle) {
        let former = keepsOthers ? handle.spareHosts + (handle.home ?? handle.hosts.addresses) : []
        let addresses = addresses + former.filter { !addresses.contains($0) }
        handle.spareHosts = []
        if handle.home != nil { return handle.home = addresses }
        // The C client may reconnect even if it gets the same addresses again.
        if Set(addresses) != Set(handle.hosts.addresses) { connect(to: addresses, &handle) }
    }

    func connect(to addresses: [String], _ handle: inout Handle) {
        // A session that is being closed needs its connection for that.
        guard let pointer = handle.pointer, !handle.isClosing else { return }
        // New servers come first, so that a client that is moved for balance goes to one of them.
        let former = handle.hosts.addresses
        let addresses = addresses.filter { !former.contains($0) } + addresses.filter { former.contains($0) }
        let list = Self.list(addresses, after: handle.hosts)
        handle.hosts = (addresses, list.count)
        if handle.home == nil { inbox.failures.track(addresses) }
        handle.patience = Patience()
        let servers = list.joined(separator: ",")
        // The C client compares hosts without their ports, and may stay with a server that is not in the list.
        let isListed = inbox.content.pointee.server.map { addresses.contains(Self.address($0)) } ?? true
        let isConnected = inbox.collect {
            if isListed, c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE {
                _ = c.zoo_set_servers(pointer, servers)
                if c.zoo_state(pointer) == c.ZOO_CONNECTED_STATE { return true }
            }
            // The C client would try all places of the new servers first, and these may not answer. So all servers are
            // made new to it. This also ends an attempt to connect, which may be to a server that never answers.
            _ = c.zoo_set_servers(pointer, Self.nowhere)
            // The other build's own thread usually wakes only after the next call. So it may still count on the former
            // server, and go through the new list by two places.
            if !client.isThreaded { connectToNobody(pointer) }
            _ = c.zoo_set_servers(pointer, servers)
            return false
        }
        if isConnected { return limitSilence(pointer, handle) }
        if client.isThreaded { return wakeAfterLoss(pointer) }
        // The C client has closed the socket.
        handle.socket = -1
        ring(after: .zero, &handle)
    }

    /// Returns the address of a server as ``HostResolver`` writes it, without the brackets of the C client.
    static func address(_ server: String) -> String { server.filter { !"[]".contains($0) } }

    /// Arranges and repeats the addresses so that the C client (3.8.0) hardly ever tries one twice in a row.
    ///
    /// A server that accepts a connection but does not answer may cost two thirds of the session timeout. Trying it
    /// twice then costs the session.
    ///
    /// - Until the first connection, and after a change that ended one, the C client tries one address after the other.
    ///   Later, after each lost connection, it moves on by two places, beginning with the place after that of the first
    ///   connection. It pauses only when the last address has failed; if the number of addresses is even, it may never
    ///   try that one (ZOOKEEPER-2466).
    /// - An attempt may fail for other reasons than its server (see `admitLoss`). So each address has several places.
    /// - If the number of addresses is even, neighbours change places in every second round. Otherwise the C client
    ///   would try only every second address for a long time, and those may belong to one machine.
    /// - The C client takes a list for unchanged if it is as long as the previous one and has all of its hosts,
    ///   whatever the ports are.
    static func list(_ addresses: [String], after previous: (addresses: [String], count: Int)) -> [String] {
        let count = addresses.count
        guard count > 0 else { return [] }
        func host(_ address: String) -> Substring { address[..<(address.lastIndex(of: ":") ?? address.endIndex)] }
        // The length is odd, and such that the pattern continues from the end of the list to its beginning.
        var length = count == 1 ? 1 : count == 2 ? 7 : count % 2 == 0 ? 3 * count - 1 : 3 * count
        let hosts = Set(addresses.map(host))
        if length == previous.count, previous.addresses.allSatisfy({ hosts.contains(host($0)) }) { length += 2 * count }
        return (0..<length).map { place in
            // Two addresses in turn would put the same one at every other place. So their order is a b a a b b a a b …
            if count == 2 { return addresses[place == 0 || place % 4 > 1 ? 0 : 1] }
            let (round, index) = place.quotientAndRemainder(dividingBy: count)
            return addresses[count % 2 == 0 && round % 2 == 1 ? index ^ 1 : index]
        }
    }

    /// Drops the connection, and makes no new one until the caller has called ``callBack()``.
    func sendAway() {
        handle.withLock { handle in
            handle.absences += 1
            if client.isThreaded { leaveHome(&handle) }
            ring(after: .zero, &handle)
        }
    }

    func callBack() {
        handle.withLock { handle in
            handle.absences -= 1
            if client.isThreaded, !handle.isSentAway { goHome(&handle) }
            ring(after: .zero, &handle)
        }
    }
}
