import NIOCore
import NIOPosix
import ZooKeeper
public import ZooKeeperTestKit
import _ZooKeeperMutex

/// A TCP proxy that injects network faults in tests, either between a client and a server or between ensemble members.
/// Faults can be switched on and off at run time.
///
/// ```swift
/// try await FaultProxy.with(to: server) { proxy in
///     // connect to proxy.connectString
///     let drop = await proxy.dropReply(1, to: .create2)
///     // create a znode: the server executes it, but the client gets no reply and loses its connection
///     await drop.dropped()
/// }
/// ```
///
/// The proxy listens on a free port on 127.0.0.1 and starts with no faults enabled. By the time `with` returns or
/// throws, all connections and file descriptors are closed. Data that cannot be forwarded yet is buffered in memory,
/// with no size limit.
///
/// All methods may be called from any task, and cancellation does not interrupt them. Each returns once its change has
/// taken effect. After `with` has returned, they do nothing.
public final class FaultProxy: Sendable {
    /// The address that a proxy connects to.
    struct Target: Hashable, Sendable {
        var host: String
        var port: Int
        /// For a proxy in front of an election port, the port that the target uses to connect back to the sender.
        var callbackPort: Int?
    }

    /// The kind of traffic that a proxy carries.
    enum TrafficKind: Sendable {
        /// The ZooKeeper client protocol, which is parsed so that replies can be counted. Other data is forwarded
        /// unchanged.
        case clients
        /// Arbitrary data, which is not parsed.
        case bytes
    }

    /// How a proxy refuses new connections.
    public enum Refusal: Hashable, Sendable {
        /// The proxy stops listening, so the client's connection attempt fails.
        case atConnect
        /// The proxy accepts the connection and closes it immediately.
        case afterAccept
    }

    /// Keeps the port reserved for the lifetime of the proxy.
    private let reservation: PortReservation
    private let destination: Destination
    private let eventLoop: any EventLoop
    private let core: NIOLoopBound<ProxyCore>
    private let report: ProxyReporter
    private let isClosed = Flag()
    private let host = Locked("127.0.0.1")

    /// Creates a proxy that listens on a free port.
    ///
    /// - Parameter target: The address to connect to, or `nil` if ``setTarget(_:)`` sets it before the first
    ///   connection.
    /// - Throws: `noFreePort`.
    init(to target: Target?, carries cargo: TrafficKind, seed: UInt64, on eventLoop: any EventLoop)
        async throws(TestKitError)
    {
        let reservation = try PortReservation.any()
        let port = reservation.port
        let report = ProxyReporter()
        let destination = Destination(target)
        self.reservation = reservation
        self.report = report
        self.eventLoop = eventLoop
        self.destination = destination
        do {
            core = try await eventLoop.submit {
                let core = ProxyCore(on: eventLoop, reservation, carries: cargo, seed: seed, report: report) {
                    destination.current
                }
                return NIOLoopBound(core, eventLoop: eventLoop)
            }.get()
            try await eventLoop.flatSubmit { [core] in core.value.listen(true) }.get()
        } catch {
            throw TestKitError(.noFreePort, "The proxy cannot listen on 127.0.0.1:\(port): \(error).")
        }
    }

    /// Runs `body` with a proxy in front of a server.
    ///
    /// - Parameters:
    ///   - host: The host to connect to: a name or a numeric address.
    ///   - port: The port to connect to.
    ///   - seed: The random seed for delay jitter.
    ///   - isolation: The actor on which `body` runs.
    ///   - body: The closure that uses the proxy. Do not use the proxy after it returns.
    /// - Returns: The value returned by `body`.
    /// - Throws: Any error thrown by `body`, or `TestKitError` with the code `noFreePort`.
    public static func with<R>(
        to host: String = "127.0.0.1", _ port: Int, seed: UInt64 = 0,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (FaultProxy) async throws -> sending R
    ) async throws -> sending R {
        try await ProxyThread.with { eventLoop in
            let target = Target(host: host, port: port)
            let proxy = try await FaultProxy(to: target, carries: .clients, seed: seed, on: eventLoop)
            let result: R
            do {
                result = try await body(proxy)
            } catch {
                await proxy.close()
                throw error
            }
            await proxy.close()
            return result
        }
    }

    /// Runs `body` with a proxy in front of a test server or ensemble member. The server may be restarted while the
    /// proxy is running.
    ///
    /// - Parameters:
    ///   - server: The server to connect to.
    ///   - seed: The random seed for delay jitter.
    ///   - isolation: The actor on which `body` runs.
    ///   - body: The closure that uses the proxy. Do not use the proxy after it returns.
    /// - Returns: The value returned by `body`.
    /// - Throws: Any error thrown by `body`, or `TestKitError` with the code `noFreePort`.
    public static func with<R>(
        to server: TestServer, seed: UInt64 = 0,
        isolation: isolated (any Actor)? = #isolation,
        _ body: (FaultProxy) async throws -> sending R
    ) async throws -> sending R {
        try await with(server.port, seed: seed, isolation: isolation, body)
    }

    /// The connect string for clients, such as `127.0.0.1:12345`. Only ``move(to:)`` changes it.
    public var connectString: String { "\(host.withLock { $0 }):\(port)" }
    /// The port on which the proxy listens.
    public var port: Int { reservation.port }

    /// A snapshot of the proxy's traffic counters.
    public var counters: Counters { report.counters }

    /// The events that occur from now on. Each access returns an independent sequence that never drops an event and
    /// finishes when the proxy closes.
    public var events: some AsyncSequence<Event, Never> & Sendable { report.events() }

    /// Moves the proxy to another loopback address with the same port, like a server that is replaced by a new host.
    ///
    /// Open connections stay open but never deliver data again, even after ``pass()``. Attempts to connect to the old
    /// address time out, until the proxy moves back to it.
    ///
    /// - Parameter address: A numeric address in 127.0.0.0/8, such as `127.0.0.2`.
    /// - Throws: `TestKitError` with the code `invalidConfiguration` for any other address, or `addressInUse` if the
    ///   proxy cannot listen on the old or the new address.
    public func move(to address: String) async throws(TestKitError) {
        guard LoopbackAddress(host: address, port: port) != nil else {
            throw TestKitError(.invalidConfiguration, "The address is \"\(address)\"; it must be in 127.0.0.0/8.")
        }
        if await complete({ $0.move(to: address) }) {
            host.withLock { $0 = address }
        } else if !isClosed.isSet {
            throw TestKitError(.addressInUse, "The proxy cannot move from \(connectString) to \(address):\(port).")
        }
    }

    var target: Target? { destination.current }

    /// Sets the target address for all future connections.
    func setTarget(_ target: Target) {
        destination.current = target
    }

    /// Runs `body` on the proxy's event loop. Returns `false`, without running it, if the proxy is closed.
    @discardableResult
    func run(_ body: @escaping @Sendable (ProxyCore) -> Void) async -> Bool {
        await complete { core in
            body(core)
            return core.eventLoop.makeSucceededVoidFuture()
        }
    }

    /// Runs `body` on the proxy's event loop and waits for its future. Returns `false` if the proxy is closed or the
    /// future fails.
    @discardableResult
    func complete(_ body: @escaping @Sendable (ProxyCore) -> EventLoopFuture<Void>) async -> Bool {
        guard !isClosed.isSet else { return false }
        let done: Void? = try? await eventLoop.flatSubmit { [core] in body(core.value) }.get()
        return done != nil
    }

    /// Closes the listener and all connections. Returns when they are closed.
    func close() async {
        await complete { $0.close() }
        isClosed.set()
        report.finish()
    }
}

/// Holds the address that a proxy connects to. It can be set later and from any thread, because an ensemble's ports are
/// not known until after its proxies have started listening.
private final class Destination: Sendable {
    private let target: Locked<FaultProxy.Target?>

    init(_ target: FaultProxy.Target?) {
        self.target = Locked(target)
    }

    var current: FaultProxy.Target? {
        get { target.withLock { $0 } }
        set { target.withLock { $0 = newValue } }
    }
}

private final class Flag: Sendable {
    private let value = Locked(false)

    var isSet: Bool { value.withLock { $0 } }

    func set() { value.withLock { $0 = true } }
}
