#if canImport(Glibc) && (CTransport || !NIOTransport)
extension HandshakeGate {
    /// Blocks until it is the caller's turn, and then runs `handshake`.
    ///
    /// The process limits its concurrent handshakes with each server, because hundreds of them would all time out.
    ///
    /// - Parameters:
    ///   - client: A socket whose peer abandons the wait by closing it.
    ///   - onProgress: Called when another handshake with the server has succeeded during the wait.
    func pass<Result>(
        to server: ServerRoute, whileOpen client: StreamSocket, onProgress: () -> Void,
        _ handshake: () throws(ConnectionFailure) -> Result
    ) throws(ConnectionFailure) -> Result {
        let ticket = takeTicket(for: server)
        var hasSucceeded = false
        defer { leave(ticket, server, hasSucceeded: hasSucceeded) }
        var previousSuccesses: Int?
        while let (ahead, successes) = waitingPosition(of: ticket, server) {
            if let previousSuccesses, successes != previousSuccesses { onProgress() }
            previousSuccesses = successes
            // Poll, because the thread must also notice that its socket is closed.
            if client.waitUntilClosedByPeer(atMost: Self.pollingInterval(ahead: ahead)) { throw .timedOut }
        }
        let result = try handshake()
        hasSucceeded = true
        return result
    }
}
#endif
