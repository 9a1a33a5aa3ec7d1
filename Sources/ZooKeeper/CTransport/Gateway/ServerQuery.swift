/// Exchanges one message with a server outside a session, for example a four-letter command.
package enum ServerQuery {
    package struct Response: Sendable {
        package var bytes: [UInt8]
        /// The server's certificate followed by its issuers. This is empty without TLS.
        package var serverCertificates: [CertificateSummary]
        package var clientCertificate: CertificateSummary?

        package var text: String { String(decoding: bytes, as: UTF8.self) }
    }

    /// Sends `request` and reads until the server closes the connection or has sent `limit` bytes. Tries each of the
    /// host's addresses in turn. This call blocks.
    ///
    /// - Throws: ``ZooKeeperError/Code/hostNotFound``, ``ZooKeeperError/Code/libraryMissing``,
    ///   ``ZooKeeperError/Code/tlsFailed``, or ``ZooKeeperError/Code/connectionLost`` for any other failure.
    package static func send(
        _ request: [UInt8], toHost host: String, port: UInt16, tls: TLS?, limit: Int = 1 << 24, timeout: Duration
    ) throws(ZooKeeperError) -> Response {
        if let error = tls?.validationError { throw error }
        let (deadline, connector) = (Uptime.now + timeout, try tls.map(TLSConnector.init))
        let lookup = HostResolver.resolve(ConnectString.Server(host: host, port: port))
        if let failure = lookup.failure {
            throw ZooKeeperError(.hostNotFound, operation: "connect", detail: "\(host): \(failure)")
        }
        var failures: [ConnectionFailure] = []
        for address in lookup.addresses {
            do throws(ConnectionFailure) {
                var engine: TLSEngine?
                if let connector { engine = try TLSEngine(connector, host: host) }
                return try exchange(request, with: address, tls: engine, limit: limit, deadline: deadline)
            } catch {
                failures.append(error)
                failures[failures.count - 1].server = HostResolver.display(address)
            }
        }
        let code = failures.compactMap(\.code).first ?? .connectionLost
        throw ZooKeeperError(code, operation: "connect", detail: failures.summary)
    }

    /// Returns whether the port at a numeric address accepts only TLS. This call blocks for up to two seconds, and does
    /// not need OpenSSL.
    package static func requiresTLS(_ address: String) -> Bool {
        // A port that accepts plaintext responds to a four-letter command, even if only to reject it. A TLS port
        // waits for the five bytes of a record header.
        guard let response = firstBytes(from: address, after: status), response.isEmpty || isTLS(response) else {
            return false
        }
        return isTLS(response) || isTLS(firstBytes(from: address, after: clientHello))
    }

    /// Returns whether the port at a numeric address accepts only plaintext. This call blocks for up to two seconds.
    package static func lacksTLS(_ address: String) -> Bool {
        guard let response = firstBytes(from: address, after: status), !response.isEmpty, !isTLS(response) else {
            return false
        }
        // With `client.portUnification`, a port accepts both.
        return firstBytes(from: address, after: clientHello) == []
    }

    private static func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? {
        try? exchange(request, with: address, tls: nil, limit: 2, deadline: .now + .seconds(1)).bytes
    }

    /// A TLS record starts with its type, here an alert or a handshake, and the major version 3.
    private static func isTLS(_ bytes: [UInt8]?) -> Bool { bytes == [21, 3] || bytes == [22, 3] }

    private static let status = Array("srvr\n".utf8)

    /// A minimal TLS 1.2 ClientHello with one cipher suite, which any TLS server either accepts or rejects with an alert.
    private static let clientHello: [UInt8] = {
        let headers: [UInt8] = [22, 3, 1, 0, 45, 1, 0, 0, 41, 3, 3]
        let sessionCipherAndCompression: [UInt8] = [0, 0, 2, 0xC0, 0x2F, 1, 0]
        return headers + [UInt8](repeating: 0, count: 32) + sessionCipherAndCompression
    }()

    private static func exchange(
        _ request: [UInt8], with address: String, tls: TLSEngine?, limit: Int, deadline: Uptime
    ) throws(ConnectionFailure) -> Response {
        let channel = ServerChannel(try StreamSocket(connectingTo: address), tls: tls)
        defer { channel.close() }
        var server = BlockingChannel(channel: channel, deadline: deadline)
        try server.connect()
        try server.send(request)
        return Response(
            bytes: try server.receive(upTo: limit), serverCertificates: tls?.serverCertificates ?? [],
            clientCertificate: tls?.clientCertificate)
    }
}
