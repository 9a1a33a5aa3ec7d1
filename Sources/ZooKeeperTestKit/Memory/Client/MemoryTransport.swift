internal import ZooKeeper
import _ZooKeeperMutex

/// A transport that sends one session's requests to an in-memory ensemble.
final class MemoryTransport: Transport {
    private let runtime: MemoryRuntime
    private let root: NodePath
    private let owner: Int
    private let login: MemoryLogin
    private let number: Int
    private let isClosed = Locked(false)

    /// - Parameter owner: A number that identifies the client across all of its sessions. Use 0 if no test will
    ///   disconnect the client.
    init(_ runtime: MemoryRuntime, root: NodePath, owner: Int = 0, login: MemoryLogin = MemoryLogin()) {
        self.runtime = runtime
        self.root = root
        self.owner = owner
        self.login = login
        number = runtime.reserveNumber()
    }

    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        let client = MemoryClient(
            session: session, root: root, timeout: timeout.milliseconds, owner: owner, login: login)
        let number = number
        runtime.schedule { $0.add(client, as: number) }
    }

    func submit(_ request: Request, _ id: RequestID) -> TransportError? {
        if isClosed.withLock({ $0 }) { return TransportError(code: .closed, mayBeExecuted: false) }
        if !request.isSupportedByCClient { return TransportError(code: .unimplemented, mayBeExecuted: false) }
        let number = number
        runtime.schedule { $0.submit(request, id, from: number) }
        return nil
    }

    func close() {
        isClosed.withLock { $0 = true }
        let number = number
        // As with a real server, the session's ephemeral znodes have been deleted by the time this returns.
        runtime.perform { $0.remove(number) }
    }
}

extension Request {
    /// Whether the C client supports the request. Inside a transaction, it rejects TTL znodes, and it misparses the
    /// response to a container create, which aborts the process.
    fileprivate var isSupportedByCClient: Bool {
        guard case .commit(let operations) = self else { return true }
        return operations.allSatisfy { operation in
            guard case .create(_, _, let mode, _) = operation else { return true }
            switch mode {
            case .container, .persistentWithTTL, .persistentSequentialWithTTL: return false
            case .persistent, .persistentSequential, .ephemeral, .ephemeralSequential: return true
            }
        }
    }
}
