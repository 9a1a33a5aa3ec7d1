internal import CZooKeeper
import Glibc
import Locking

extension Bridge {
    /// The ID and the password of a session, by which the servers recognize it.
    struct Identity: Sendable {
        let clientID: clientid_t
    }

    /// Creates the handle, which starts to connect. Events may arrive before this returns.
    func open(timeout: Duration, for session: Session) throws(ZooKeeperError) {
        let list = Self.list(endpoint.hosts, after: ([], 0))
        let loop = try joinLoop()
        let failure = handle.withLock { handle -> ZooKeeperError? in
            handle.loop = loop
            let pointer: OpaquePointer
            switch Self.naming(threadsOf: loop.number, { makeHandle(list, timeout: timeout) }) {
            case .success(let made): pointer = made
            case .failure(let error): return error
            }
            _ = c.zoo_set_servers_resolution_delay(pointer, -1)
            handle.pointer = pointer
            handle.hosts = (endpoint.hosts, list.count)
            handle.session = session
            ring(after: .zero, &handle)
            watchAttempts(&handle)
            return nil
        }
        if let failure { throw failure }
    }

    private func makeHandle(_ list: [String], timeout: Duration) -> Result<OpaquePointer, ZooKeeperError> {
        defer { releaseThreads() }
        guard reserveThreads() else { return .failure(.threadShortage) }
        let (pointer, number) = withUnsafePointer(to: endpoint.identity?.clientID ?? clientid_t()) { clientID in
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
                detail: "the C client could not be set up for \(endpoint.hosts): \(String(cString: strerror(number)))"))
    }

    private func joinLoop() throws(ZooKeeperError) -> (number: UInt32, bell: Int32) {
        // The timer uses the same clock as `Uptime`, by which it is set.
        let bell =
            client.isThreaded
            ? eventfd(0, Int32(EFD_CLOEXEC) | Int32(EFD_NONBLOCK))
            : timerfd_create(CLOCK_BOOTTIME, Int32(TFD_CLOEXEC) | Int32(TFD_NONBLOCK))
        let number = bell < 0 ? nil : EventLoop.shared.add(self)
        let isKnown = number.map {
            EventLoop.shared.wait(for: bell, of: EventLoop.Source(bridge: $0, connection: 0)) == .added
        }
        guard let number, isKnown == true else {
            let reason = errno
            if let number { EventLoop.shared.remove(number) }
            if bell >= 0 { Glibc.close(bell) }
            throw reason == EAGAIN ? .threadShortage : .descriptorShortage(reason)
        }
        inbox.mail.withLock { $0.bell = bell }
        return (number, bell)
    }
}
