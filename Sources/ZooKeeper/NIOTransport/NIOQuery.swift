#if NIOTransport
import NIOCore

/// Exchanges one message with a server outside a session.
package enum NIOQuery {
    /// Sends `request` to the first address of a server that responds, and returns at most `limit` bytes. This call blocks.
    ///
    /// - Throws: ``ZooKeeperError/Code/hostNotFound``, ``ZooKeeperError/Code/tlsFailed``, or
    ///   ``ZooKeeperError/Code/connectionLost`` for any other failure.
    package static func send(
        _ request: [UInt8], toHost host: String, port: UInt16, tls: TLS, limit: Int, timeout: Duration
    ) throws(ZooKeeperError) -> [UInt8] {
        let connector = try NIOTLSConnector(tls)
        let loop = try NIOEventLoop.shared()
        let lookup = HostResolver.resolve(ConnectString.Server(host: host, port: port))
        if let failure = lookup.failure {
            throw ZooKeeperError(.hostNotFound, operation: "connect", detail: "\(host): \(failure)")
        }
        var failures: [ConnectionFailure] = []
        for address in lookup.addresses {
            do {
                let client = try connector.makeClient(host: host)
                return try send(request, to: address, tls: client, limit: limit, timeout: timeout, on: loop)
            } catch {
                failures.append(error.on(ServerRoute(address: HostResolver.display(address))))
            }
        }
        let code = failures.compactMap(\.code).first ?? .connectionLost
        throw ZooKeeperError(code, operation: "connect", detail: failures.summary)
    }

    /// Sends `request` to a numeric address, and blocks until the server has sent `limit` bytes or closed the connection.
    static func send(
        _ request: [UInt8], to address: String, tls: NIOTLSConnector.Client?, limit: Int, timeout: Duration,
        on loop: any NIOCore.EventLoop
    ) throws(ConnectionFailure) -> [UInt8] {
        let result = Promise<Result<[UInt8], ConnectionFailure>>()
        let isFinished = Latch()
        loop.execute {
            var response: [UInt8] = []
            var connection: ServerConnection? = nil
            let timer = LoopTimer(on: loop)
            func finish(_ outcome: Result<[UInt8], ConnectionFailure>) {
                timer.cancel()
                connection.take()?.close()
                result.resolve(outcome)
                isFinished.open()
            }
            timer.set(after: timeout) { finish(.failure(.timedOut)) }
            connection = ServerConnection(tls: tls.map(NIOTLSHandshake.init)) { event in
                switch event {
                case .progress: break
                case .opened:
                    var packets = OutgoingPackets()
                    packets.append { $0.writeBytes(request) }
                    connection?.send(&packets)
                case .received(let bytes):
                    response += bytes.readableBytesView.prefix(limit - response.count)
                    if response.count == limit { finish(.success(response)) }
                case .failed(let failure):
                    let isEndOfResponse = failure.isClosedByServer && !failure.isUnansweredHandshake
                    finish(isEndOfResponse ? .success(response) : .failure(failure))
                }
            }
            // Use a second reference, because connecting can fail immediately, and `finish` then clears `connection`.
            let opening = connection
            opening?.connect(to: address, on: loop)
        }
        isFinished.wait()
        return try (result.current ?? .failure(.timedOut)).get()
    }
}
#endif
