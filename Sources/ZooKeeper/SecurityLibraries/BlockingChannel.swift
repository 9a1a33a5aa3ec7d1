#if canImport(Glibc)
/// Blocking operations on a ``ServerChannel``, with one deadline for all of them. Use it only on a dedicated thread.
struct BlockingChannel {
    let channel: ServerChannel
    let deadline: Uptime
    /// A socket whose peer abandons the operations by closing it.
    var client: StreamSocket?
    /// Called whenever the server has sent data.
    var onProgress: () -> Void = {}
    /// Plaintext that has been received but not returned yet.
    private(set) var unread: [UInt8] = []

    /// Waits for the TCP connection, and then performs the TLS handshake if the channel has a TLS engine. If there is a
    /// `client` socket, its peer can abandon the waits by closing it.
    func connect() throws(ConnectionFailure) {
        try channel.socket.wait(forWriting: true, until: deadline, whileOpen: client)
        let number = channel.socket.pendingError
        guard number == 0 else { throw explainIfClosedBeforeTLSResponse(ConnectionFailure(number: number)) }
        guard let tls = channel.tls else { return }
        do {
            while try !tls.advanceHandshake() {
                try flush()
                while try !channel.feed(tls) { try waitForData() }
            }
            try flush()
        } catch {
            // Send the alert, so that the server's log shows the cause too.
            channel.flush()
            throw explainIfClosedBeforeTLSResponse(error)
        }
    }

    func send(_ bytes: [UInt8]) throws(ConnectionFailure) {
        try channel.write(bytes)
        try flush()
    }

    /// Returns exactly `count` bytes.
    mutating func receive(_ count: Int) throws(ConnectionFailure) -> [UInt8] {
        while unread.count < count { try readMore() }
        defer { unread.removeFirst(count) }
        return Array(unread.prefix(count))
    }

    /// Returns `limit` bytes, or fewer if the server closes the connection first.
    mutating func receive(upTo limit: Int) throws(ConnectionFailure) -> [UInt8] {
        do {
            return try receive(limit)
        } catch {
            guard error.isClosedByServer else { throw error }
            return try receive(unread.count)
        }
    }

    private mutating func readMore() throws(ConnectionFailure) {
        let bytes = try channel.read()
        if bytes.isEmpty { try waitForData() } else { unread += bytes }
    }

    private func flush() throws(ConnectionFailure) {
        while !channel.flush() { try channel.socket.wait(forWriting: true, until: deadline, whileOpen: client) }
    }

    private func waitForData() throws(ConnectionFailure) {
        try channel.socket.wait(forWriting: false, until: deadline, whileOpen: client)
        onProgress()
    }

    private func explainIfClosedBeforeTLSResponse(_ failure: ConnectionFailure) -> ConnectionFailure {
        failure.isClosedByServer && channel.tls != nil && !channel.hasReceivedData
            ? failure.asUnansweredHandshake : failure
    }
}
#endif
