#if canImport(Glibc)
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

    /// Implements ``PortProbe/firstBytes`` without OpenSSL.
    static func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? {
        try? exchange(request, with: address, tls: nil, limit: 2, deadline: .now + .seconds(1)).bytes
    }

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
#endif
