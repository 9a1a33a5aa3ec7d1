import Glibc
import NIOCore
import ZooKeeperTestKit
import NIOPosix
import ZooKeeper

/// A proxy's listener and connections. It is confined to one event loop, so it needs no locks.
final class ProxyCore {
    typealias Target = FaultProxy.Target

    let eventLoop: any EventLoop
    private let reservation: PortReservation
    let carries: FaultProxy.TrafficKind
    let report: ProxyReporter
    var generator: SeededGenerator
    let target: @Sendable () -> Target?
    /// The conditions for future connections.
    private var conditions = BidirectionalConditions()
    private var refusal: FaultProxy.Refusal?
    private var countdown: ReplyCountdown?
    private var relays: [Int: Relay] = [:]
    private var lastNumber = 0
    private var listener: (channel: any Channel, descriptor: Int32)?
    /// The most recent operation to open or close the listener. These operations are chained so that they run serially.
    private var listening: EventLoopFuture<Void>
    private var host = "127.0.0.1"
    /// The addresses that the proxy has moved away from.
    private var deadAddresses: [String: DeadAddress] = [:]
    private var isClosed = false

    init(
        on eventLoop: any EventLoop, _ reservation: PortReservation, carries: FaultProxy.TrafficKind, seed: UInt64,
        report: ProxyReporter, target: @escaping @Sendable () -> Target?
    ) {
        self.eventLoop = eventLoop
        self.reservation = reservation
        self.carries = carries
        self.report = report
        self.target = target
        generator = SeededGenerator(seed: seed)
        listening = eventLoop.makeSucceededVoidFuture()
    }

    // MARK: Listening

    /// Starts or stops listening. The future completes when that is done.
    func listen(_ shouldListen: Bool) -> EventLoopFuture<Void> {
        let core = NIOLoopBound(self, eventLoop: eventLoop)
        listening = listening.flatMapError { _ in core.value.eventLoop.makeSucceededVoidFuture() }
            .flatMap { core.value.setListening(to: shouldListen) }
        return listening
    }

    private func setListening(to shouldListen: Bool) -> EventLoopFuture<Void> {
        guard shouldListen, !isClosed else {
            guard let listener else { return eventLoop.makeSucceededVoidFuture() }
            self.listener = nil
            PortReservation.stop(listener.descriptor)
            return listener.channel.close()
        }
        guard listener == nil else { return eventLoop.makeSucceededVoidFuture() }
        guard let descriptor = reservation.listen(on: host, backlog: 1024) else {
            return eventLoop.makeFailedFuture(IOError(errnoCode: EADDRINUSE, reason: "listen"))
        }
        let core = NIOLoopBound(self, eventLoop: eventLoop)
        return ServerBootstrap(group: eventLoop)
            .childChannelOption(.allowRemoteHalfClosure, value: true)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture { try core.value.accepted(channel) }
            }
            .withBoundSocket(descriptor)
            .map { core.value.listener = ($0, descriptor) }
    }

    private func accepted(_ channel: any Channel) throws {
        guard !isClosed, refusal == nil else {
            report.count { $0.refused += 1 }
            report.publish(.refused)
            channel.close(promise: nil)
            return
        }
        lastNumber += 1
        let relay = Relay(lastNumber, client: channel, of: self, conditions)
        try channel.pipeline.syncOperations.addHandler(RelayEnd(relay, .client))
        relays[relay.number] = relay
        report.count {
            $0.connections += 1
            $0.openConnections += 1
        }
        report.publish(.opened(connection: relay.number))
        relay.start()
    }

    func connect(for relay: Relay) -> EventLoopFuture<any Channel> {
        guard let target = target() else {
            return eventLoop.makeFailedFuture(IOError(errnoCode: ECONNREFUSED, reason: "the proxy has no target yet"))
        }
        let relay = NIOLoopBound(relay, eventLoop: eventLoop)
        return ClientBootstrap(group: eventLoop)
            .channelOption(.allowRemoteHalfClosure, value: true)
            .channelOption(.tcpOption(.tcp_nodelay), value: 1)
            .channelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(RelayEnd(relay.value, .server))
                }
            }
            .connect(host: target.host, port: target.port)
    }

    func removed(_ relay: Relay) {
        relays[relay.number] = nil
        report.count { $0.openConnections -= 1 }
        report.publish(.closed(connection: relay.number))
    }

    func count(_ bytes: Int, _ side: Side) {
        report.count { counters in
            switch side {
            case .client: counters.bytesToClient += bytes
            case .server: counters.bytesToServer += bytes
            }
        }
    }

    // MARK: Faults

    func change(_ directions: Directions, _ reach: Reach, _ change: (inout Conditions) -> Void) {
        if reach.includesNew { conditions.change(directions, change) }
        guard reach.includesOpen else { return }
        for relay in relays.values.sorted(by: { $0.number < $1.number }) {
            var conditions = relay.conditions
            conditions.change(directions, change)
            relay.apply(conditions)
        }
    }

    func refuse(_ refusal: FaultProxy.Refusal?) -> EventLoopFuture<Void> {
        self.refusal = refusal
        return listen(refusal != .atConnect)
    }

    /// Listens on another address, and silences the current one and its connections.
    func move(to newHost: String) -> EventLoopFuture<Void> {
        let core = NIOLoopBound(self, eventLoop: eventLoop)
        listening = listen(false).flatMap { core.value.moveNow(to: newHost) }
        return listening
    }

    /// Completes a move once the listener is closed. A ``DeadAddress`` takes over the old address, so that a connection
    /// attempt there gets no response instead of being refused.
    private func moveNow(to newHost: String) -> EventLoopFuture<Void> {
        guard !isClosed, let dead = DeadAddress(host, reservation) else {
            return eventLoop.makeFailedFuture(IOError(errnoCode: EADDRINUSE, reason: "listen"))
        }
        for relay in relays.values { relay.abandon() }
        deadAddresses[host] = consume dead
        deadAddresses[newHost] = nil
        host = newHost
        return setListening(to: refusal != .atConnect)
    }

    /// Closes all connections. The future completes when they are closed.
    func cut(reset: Bool) -> EventLoopFuture<Void> {
        let open = relays.values.sorted { $0.number < $1.number }
        for relay in open { relay.cut(reset: reset) }
        return .andAllComplete(open.map(\.finished), on: eventLoop)
    }

    func arm(_ countdown: ReplyCountdown?) {
        self.countdown?.drop.outcome.resolve(nil)
        self.countdown = countdown
        if isClosed { countdown?.drop.outcome.resolve(nil) }
    }

    /// Counts a reply, and returns whether to drop it.
    func shouldDropReply(_ opcode: Opcode, on connection: Int) -> Bool {
        let isDropped = countdown?.countReply(to: opcode) ?? false
        report.count {
            $0.replies += 1
            if isDropped { $0.repliesDropped += 1 }
        }
        guard isDropped, let countdown else { return false }
        self.countdown = nil
        let reply = FaultProxy.DroppedReply(connection: connection, number: countdown.number, opcode: opcode)
        report.publish(.replyDropped(reply))
        countdown.drop.outcome.resolve(reply)
        return true
    }

    /// Closes the listener and all connections. The future completes when they are closed.
    func close() -> EventLoopFuture<Void> {
        isClosed = true
        deadAddresses = [:]
        arm(nil)
        let core = NIOLoopBound(self, eventLoop: eventLoop)
        return listen(false).flatMap { core.value.cut(reset: false) }
    }
}
