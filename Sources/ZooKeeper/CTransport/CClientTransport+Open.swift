#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import Locking

extension CClientTransport {
    /// Creates the handle, which starts connecting. Events may arrive before this method returns.
    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        let list = Self.serverList(endpoint.hosts, after: ([], 0))
        let loop = try registerWithEventLoop()
        let failure = handle.withLock { handle -> ZooKeeperError? in
            handle.loop = loop
            let pointer: OpaquePointer
            switch Self.naming(threadsOf: loop.number, { makeHandle(list, timeout: timeout) }) {
            case .success(let created): pointer = created
            case .failure(let error): return error
            }
            _ = c.zoo_set_servers_resolution_delay(pointer, -1)
            handle.pointer = pointer
            handle.hosts = (endpoint.hosts, list.count)
            handle.session = session
            scheduleWakeup(after: .zero, &handle)
            monitorConnectAttempts(&handle)
            return nil
        }
        if let failure { throw failure }
    }

    private func makeHandle(_ list: [String], timeout: Duration) -> Result<OpaquePointer, ZooKeeperError> {
        defer { releaseThreads() }
        guard reserveThreads() else { return .failure(.threadShortage) }
        let (pointer, number) = withUnsafePointer(to: endpoint.identity.map(clientid_t.init) ?? clientid_t()) {
            clientID in
            inbox.collect {
                errno = 0
                let pointer = c.zookeeper_init2(
                    list.joined(separator: ","), Callbacks.session, Int32(clamping: timeout.milliseconds),
                    endpoint.identity == nil ? nil : clientID, nil, ZOO_NO_LOG_CLIENTENV, Callbacks.log)
                return (pointer, errno)
            }
        }
        if let pointer { return .success(pointer) }
        if number == EMFILE || number == ENFILE { return .failure(.descriptorShortage(number)) }
        return .failure(
            ZooKeeperError(
                .internalInconsistency, operation: "connect",
                detail: "cannot initialize the C client for \(endpoint.hosts): \(String(cString: strerror(number)))"))
    }

    private func registerWithEventLoop() throws(ZooKeeperError) -> (number: UInt32, wakeup: WakeupDescriptor) {
        let wakeup: WakeupDescriptor? = client.isThreaded ? .event() : .timer(blocking: false)
        let number = wakeup == nil ? nil : EventLoop.shared.add(self)
        guard let wakeup, let number,
            EventLoop.shared.register(wakeup.rawValue, as: EventLoop.Source(transport: number, connection: 0)) == .added
        else {
            let reason = errno
            if let number { EventLoop.shared.remove(number) }
            wakeup?.close()
            throw reason == EAGAIN ? .threadShortage : .descriptorShortage(reason)
        }
        inbox.mailbox.withLock { $0.wakeup = wakeup }
        return (number, wakeup)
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
