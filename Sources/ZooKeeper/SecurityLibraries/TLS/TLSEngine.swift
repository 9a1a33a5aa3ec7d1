#if canImport(Glibc)
internal import CZooKeeperSupport

/// The client side of one TLS connection. It converts between plaintext and ciphertext in memory, and performs no
/// network I/O.
final class TLSEngine {
    let library: OpenSSL
    let connection: OpaquePointer
    let settings: TLS
    /// The name or address that the server's certificate must be valid for.
    let host: TLSHostName
    /// The buffers for ciphertext, which `connection` owns.
    private let incoming: OpaquePointer?
    private let outgoing: OpaquePointer?

    /// Reads the connector's files, which can block.
    init(_ connector: TLSConnector, host: String) throws(ConnectionFailure) {
        let name = try TLSHostName(host)
        library = connector.library
        settings = connector.settings
        connection = try connector.makeConnection()
        self.host = name
        incoming = library.BIO_new(library.BIO_s_mem())
        outgoing = library.BIO_new(library.BIO_s_mem())
        library.SSL_set_bio(connection, incoming, outgoing)

        guard configureHostName() else {
            library.ERR_clear_error()
            throw TLSHostName.invalid(host)
        }
    }

    /// Makes OpenSSL verify the host's name, and send it to the server (SNI), as far as each applies. Returns `false`
    /// if OpenSSL cannot use the name.
    private func configureHostName() -> Bool {
        if settings.verifiesHostName {
            guard library.require(host, in: library.SSL_get0_param(connection)) else { return false }
        }
        guard host.isServerName else { return true }
        let setServerName: Int32 = 55
        return library.SSL_ctrl(connection, setServerName, 0, host.text) == 1
    }

    deinit { library.SSL_free(connection) }

    /// Supplies ciphertext from the server.
    func receive(_ ciphertext: [UInt8]) { _ = library.BIO_write(incoming, ciphertext, Int32(ciphertext.count)) }

    /// Removes and returns the ciphertext to send to the server.
    func takeCiphertext() -> [UInt8] { library.drain(outgoing) }

    /// Continues the handshake, and returns whether it is complete.
    func advanceHandshake() throws(ConnectionFailure) -> Bool {
        let isComplete = try perform { library.SSL_connect(connection) } > 0
        guard settings.verifiesHostName else { return isComplete }
        do {
            // Check after every step, because OpenSSL verifies the chain before the handshake is complete. A chain that
            // it has not verified yet is empty here, and passes.
            try library.checkConstraints(of: library.SSL_get0_verified_chain(connection), on: host)
        } catch {
            // OpenSSL has already prepared its response, which can include the client's certificate.
            _ = takeCiphertext()
            throw error
        }
        return isComplete
    }

    func encrypt(_ plaintext: [UInt8]) throws(ConnectionFailure) {
        // A write to a memory buffer cannot be partial, because renegotiation is disabled.
        guard try perform({ library.SSL_write(connection, plaintext, Int32(plaintext.count)) }) == plaintext.count
        else { throw .closed }
    }

    /// Returns the plaintext of the next record, or an empty array if more ciphertext is needed.
    func decrypt() throws(ConnectionFailure) -> [UInt8] {
        // A failure leaves the closure through this variable, and is thrown afterwards with its type intact.
        var result = Result<Int, ConnectionFailure>.success(0)
        let maximumRecordLength = 16_384
        let plaintext = [UInt8](unsafeUninitializedCapacity: maximumRecordLength) { buffer, length in
            result = Result { [buffer] () throws(ConnectionFailure) in
                try perform { library.SSL_read(connection, buffer.baseAddress, Int32(maximumRecordLength)) }
            }
            length = (try? result.get()) ?? 0
        }
        _ = try result.get()
        return plaintext
    }

    /// Queues the alert that announces the end of the connection.
    func close() {
        _ = library.SSL_shutdown(connection)
        library.ERR_clear_error()
    }

    /// Returns the positive result of an OpenSSL call, or 0 if the call needs more ciphertext.
    private func perform(_ call: () -> Int32) throws(ConnectionFailure) -> Int {
        library.ERR_clear_error()
        let result = call()
        if result > 0 { return Int(result) }
        let wantsRead: Int32 = 2
        let isClosed: Int32 = 6
        switch library.SSL_get_error(connection, result) {
        case wantsRead: return 0
        case isClosed: throw .closed
        default: throw explain(library.takeFailure())
        }
    }
}
#endif
