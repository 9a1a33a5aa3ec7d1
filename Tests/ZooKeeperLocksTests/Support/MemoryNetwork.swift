import Foundation
import TestSupport
import _ZooKeeperMutex

@testable import ZooKeeper
@testable import ZooKeeperTestKit

/// An in-memory ensemble with three addresses, each of which can stall. Its clients resolve names, choose servers and
/// fail over with the production code.
final class MemoryNetwork: Sendable {
    private static let lastPort = Counter()

    /// Every transport that a client has created, in order.
    let transports = Recorder<AddressedTransport>()
    private let runtime = {
        var model = EnsembleModel.Configuration()
        model.startTime = Int64(Date().timeIntervalSince1970 * 1000)
        return MemoryRuntime(model)
    }()
    /// Each network has its own port, because clients of the same addresses share their temporary sessions.
    private let port = lastPort.add()
    private let stalled = Locked<Set<String>>([])

    var addresses: [String] { (1...3).map { "192.0.2.\($0):\(port)" } }

    func configuration(chroot: String = "") -> ZooKeeperClient.Configuration { .quiet("ensemble:\(port)\(chroot)") }

    func connect(_ configuration: ZooKeeperClient.Configuration) async throws(ZooKeeperError) -> ZooKeeperClient {
        let client = try start(configuration)
        try await client.keeper.firstConnection()
        return client
    }

    /// Returns a client that connects in the background.
    func start(_ configuration: ZooKeeperClient.Configuration) throws(ZooKeeperError) -> ZooKeeperClient {
        let environment = ClientEnvironment(
            resolve: { _ in .init(addresses: self.addresses) }, checkTransport: { _ in },
            makeTransport: { AddressedTransport(self, $0) },
            createRoot: { configuration throws(ZooKeeperError) in
                let root = try configuration.validatedConnectString().chroot
                try await self.connect(self.configuration()).close(afterCreating: root, acl: [.open])
            })
        return try ZooKeeperClient(configuration, environment: environment)
    }

    /// Makes exactly these addresses accept connections and requests without responding.
    func stall(_ addresses: [String]) {
        stalled.withLock { $0 = Set(addresses) }
        for transport in transports.all { transport.schedulePolicy() }
    }

    private func responds(_ target: ServerTarget) -> Bool { stalled.withLock { !$0.contains(target.address) } }

    final class AddressedTransport: PolicyDrivenTransport {
        private struct State {
            var policy: ConnectionPolicy
            var session: Session?
            var connection: ConnectionPolicy.Attempt?
            var requests: [(Request, RequestID)] = []
            var timer: TimerThread.ID?
        }

        let log: LogSink
        let identity: SessionIdentity? = nil
        let closed = Promise<Void>()
        private let network: MemoryNetwork
        private let chroot: NodePath
        private let number: Int
        private let state: Locked<State>

        fileprivate init(_ network: MemoryNetwork, _ options: ClientEnvironment.TransportOptions) {
            (self.network, log, chroot, number) = (
                network, options.log, options.chroot, network.runtime.reserveNumber()
            )
            state = Locked(State(policy: options.policy))
            network.transports.append(self)
        }

        func open(timeout: Duration, for session: Session) {
            state.withLock { ($0.session, $0.policy.sessionTimeout) = (session, timeout) }
            schedulePolicy()
        }

        func submit(_ request: Request, _ id: RequestID) -> TransportError? {
            state.withLock { $0.requests.append((request, id)) }
            schedulePolicy()
            return nil
        }

        func close() {
            network.runtime.perform { [self] servers in
                state.withLock { $0.session = nil }
                servers.remove(number)
            }
            closed.resolve(())
        }

        func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? { nil }

        func withPolicy<Result: Sendable>(_ body: (inout ConnectionPolicy) -> Result) -> Result {
            state.withLock { body(&$0.policy) }
        }

        func schedulePolicy() {
            network.runtime.schedule { [self] servers in
                guard let session = state.withLock({ $0.session }) else { return }
                state.withLock { step(&$0, session, &servers) }
            }
        }

        private func step(_ state: inout State, _ session: Session, _ servers: inout MemoryState) {
            if state.connection.map({ network.responds($0.target) }) ?? true {
                for (request, id) in exchange(&state.requests, with: []) { servers.submit(request, id, from: number) }
            }
            if let attempt = state.policy.handshake?.attempt, network.responds(attempt.target) {
                let timeout = state.policy.sessionTimeout
                state.policy.recordConnection(attempt, timeout: timeout)
                state.connection = attempt
                let client = MemoryClient(session: session, root: chroot, timeout: timeout.milliseconds, owner: number)
                if !servers.reconnect(session) { servers.add(client, as: number) }
            }
            switch state.policy.nextAction(at: .now) {
            case .dial(let attempt): state.policy.recordDial(attempt)
            case .close(let attempt) where attempt == state.connection:
                state.connection = nil
                _ = servers.disconnect(session)
            case .wait(let due):
                state.timer.map(TimerThread.shared.cancel)
                state.timer = due.map { TimerThread.shared.schedule(at: $0.instant) { self.schedulePolicy() } }
                return
            case .close, .handshake, .setUserTimeout, .checkSettings, .endSession: break
            }
            schedulePolicy()
        }
    }
}

extension ZooKeeperClient {
    /// The address of a ``MemoryNetwork`` that the client is connected to.
    var networkAddress: String? { currentSession?.transport.network?.connectedTarget?.address }
}
