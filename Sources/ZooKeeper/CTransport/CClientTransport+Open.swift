#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import _ZooKeeperMutex

extension CClientTransport {
    /// The only address that the C client knows. Nothing is ever sent to it.
    static let placeholder = "127.255.255.254:1"

    /// The multi-threaded build pauses after the last entry has failed. It advances by two entries (ZOOKEEPER-2466), and
    /// so never pauses with this list, provided that its very first attempt fails.
    private static let servers = "\(placeholder),\(placeholder)"

    /// Creates the handle, which starts connecting. Events may arrive before this method returns.
    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        withPolicy { $0.sessionTimeout = timeout }
        let number = try registerWithEventLoop()
        let failure = handle.withLock { handle -> ZooKeeperError? in
            handle.loopNumber = number
            let pointer: OpaquePointer
            switch makeHandle(timeout: timeout) {
            case .success(let created): pointer = created
            case .failure(let error): return error
            }
            // By default, the C client resolves its placeholder address again whenever it checks its socket.
            let never: Int32 = -1
            _ = c.zoo_set_servers_resolution_delay(pointer, never)
            handle.pointer = pointer
            handle.session = session
            schedulePolicy()
            return nil
        }
        if let failure { throw failure }
    }

    private func makeHandle(timeout: Duration) -> Result<OpaquePointer, ZooKeeperError> {
        defer { releaseThreads() }
        guard reserveThreads() else { return .failure(.threadShortage) }
        let (pointer, errorNumber) = withUnsafePointer(to: endpoint.identity.map(clientid_t.init) ?? clientid_t()) {
            clientID in
            inbox.collect {
                errno = 0
                let pointer = c.zookeeper_init2(
                    Self.servers, Callbacks.session, Int32(clamping: timeout.milliseconds),
                    endpoint.identity == nil ? nil : clientID, nil, ZOO_NO_LOG_CLIENTENV, Callbacks.log)
                return (pointer, errno)
            }
        }
        if let pointer { return .success(pointer) }
        if errorNumber == EMFILE || errorNumber == ENFILE { return .failure(.descriptorShortage(errorNumber)) }
        return .failure(
            ZooKeeperError(
                .internalInconsistency, operation: "connect",
                detail: "cannot initialize the C client: \(String(cString: strerror(errorNumber)))"))
    }

    /// Adds the transport and its alarm to the event loop, and returns the transport's number there.
    private func registerWithEventLoop() throws(ZooKeeperError) -> UInt32 {
        let alarm = inbox.alarm.open()
        let number = alarm == nil ? nil : EventLoop.shared.add(self)
        guard let alarm, let number,
            EventLoop.shared.register(alarm, as: EventLoop.Source(wakeupOf: number)) == .added
        else {
            // The step that failed has set `errno`. `EAGAIN` means that the loop's thread could not be started.
            let reason = errno
            if let number { EventLoop.shared.remove(number) }
            throw reason == EAGAIN ? .threadShortage : .descriptorShortage(reason)
        }
        return number
    }
}

extension clientid_t {
    fileprivate init(_ identity: SessionIdentity) {
        self.init()
        client_id = identity.id
        withUnsafeMutableBytes(of: &passwd) { $0.copyBytes(from: identity.password) }
    }
}
#endif
