#if canImport(Glibc)
/// A non-blocking connection to a server, which is encrypted if it has a TLS engine.
///
/// `@unchecked Sendable`: one thread performs the handshake and then passes the channel to the event loop, so it is
/// never used by two threads at the same time.
final class ServerChannel: @unchecked Sendable {
    let socket: StreamSocket
    let tls: TLSEngine?
    private var unsent: ArraySlice<UInt8> = []
    /// Whether the server has sent any data.
    private(set) var hasReceivedData = false

    init(_ socket: StreamSocket, tls: TLSEngine?) {
        self.socket = socket
        self.tls = tls
    }

    /// Queues data for ``flush()``.
    func write(_ bytes: [UInt8]) throws(ConnectionFailure) {
        guard let tls else {
            unsent += bytes
            return
        }
        try tls.encrypt(bytes)
    }

    /// Sends as much as the socket accepts, and returns whether nothing is left.
    @discardableResult
    func flush() -> Bool {
        if let ciphertext = tls?.takeCiphertext(), !ciphertext.isEmpty {
            unsent = unsent.isEmpty ? ciphertext[...] : unsent + ciphertext
        }
        // After an error, the server's last data may still be unread, and may be an alert that explains the error. The
        // next read reports the end of the connection.
        if (try? socket.send(&unsent)) == nil { unsent = [] }
        return unsent.isEmpty
    }

    /// Returns the next plaintext from the server, or an empty array if none is available yet.
    func read() throws(ConnectionFailure) -> [UInt8] {
        guard let tls else { return try receive() }
        while true {
            let plaintext = try tls.decrypt()
            guard plaintext.isEmpty, try feed(tls) else { return plaintext }
        }
    }

    /// Passes the available ciphertext to `tls`, and returns whether there was any.
    func feed(_ tls: TLSEngine) throws(ConnectionFailure) -> Bool {
        let ciphertext = try receive()
        if !ciphertext.isEmpty { tls.receive(ciphertext) }
        return !ciphertext.isEmpty
    }

    func close() {
        tls?.close()
        flush()
        socket.shutDown()
    }

    private func receive() throws(ConnectionFailure) -> [UInt8] {
        let bytes = try socket.receive()
        if !bytes.isEmpty { hasReceivedData = true }
        return bytes
    }
}
#endif
