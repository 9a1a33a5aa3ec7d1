#if canImport(Glibc)
/// Exchanges one message with a server outside a session, for example a four-letter command.
package enum ServerQuery {
    package struct Response: Sendable {
        package var bytes: [UInt8]
        /// The server's certificate followed by its issuers. This is empty without TLS.
        package var serverCertificates: [CertificateSummary] = []
        package var clientCertificate: CertificateSummary?

        package init(bytes: [UInt8]) { self.bytes = bytes }

        package var text: String { String(decoding: bytes, as: UTF8.self) }
    }

    /// Whether a working OpenSSL 3 is installed, which a query needs for TLS.
    package static var supportsTLS: Bool { (try? OpenSSL.shared())?.isUsable == true }

    /// Sends `request` and reads until the server closes the connection or has sent `limit` bytes. Tries the
    /// host's addresses in the order in which they accept a connection. This call blocks.
    ///
    /// - Throws: ``ZooKeeperError/Code/hostNotFound``, ``ZooKeeperError/Code/libraryMissing``,
    ///   ``ZooKeeperError/Code/tlsFailed``, or ``ZooKeeperError/Code/connectionLost`` for any other failure.
    package static func send(
        _ request: [UInt8], toHost host: String, port: UInt16, tls: TLS?, limit: Int = 1 << 24, timeout: Duration
    ) throws(ZooKeeperError) -> Response {
        if let error = tls?.validationError { throw error }
        let deadline = Uptime.now + timeout
        let connector = try tls.map(TLSConnector.init)
        let lookup = HostResolver.resolve(ConnectString.Server(host: host, port: port))
        if let failure = lookup.failure {
            throw ZooKeeperError(.hostNotFound, operation: "connect", detail: "\(host): \(failure)")
        }
        return try send(request, to: lookup.addresses, limit: limit, deadline: deadline) {
            () throws(ConnectionFailure) in
            guard let connector else { return nil }
            return try TLSEngine(connector, host: host)
        }
    }

    static func send(
        _ request: [UInt8], to addresses: [String], limit: Int, deadline: Uptime,
        makeEngine: () throws(ConnectionFailure) -> TLSEngine?
    ) throws(ZooKeeperError) -> Response {
        var race = BlockingRace(addresses)
        while let (address, socket) = race.next(until: deadline) {
            do throws(ConnectionFailure) {
                return try exchange(request, over: socket, tls: makeEngine(), limit: limit, deadline: deadline)
            } catch {
                race.record(error, at: address)
            }
        }
        for (address, _) in race.pending { race.record(.timedOut, at: address) }
        let code = race.failures.compactMap(\.code).first ?? .connectionLost
        // Without a failure, no address was tried, because the deadline passed during the caller's lookup.
        let detail = race.failures.isEmpty ? "the DNS lookup took too long" : race.failures.summary
        throw ZooKeeperError(code, operation: "connect", detail: detail)
    }

    /// Returns the host's addresses that neither accept nor refuse a connection, provided that another one accepts it.
    /// This call blocks.
    package static func silentAddresses(ofHost host: String, port: UInt16, timeout: Duration) -> [String] {
        silentAddresses(among: HostResolver.resolve(.init(host: host, port: port)).addresses, timeout: timeout)
    }

    static func silentAddresses(among addresses: [String], timeout: Duration) -> [String] {
        guard addresses.count > 1 else { return [] }
        var race = BlockingRace(addresses, delay: .zero)
        var isReachable = false
        let deadline = Uptime.now + timeout
        while race.next(until: deadline) != nil { isReachable = true }
        return isReachable ? race.pending.map { HostResolver.display($0.address) } : []
    }

    /// Implements ``PortProbe/firstBytes`` without OpenSSL.
    static func firstBytes(from address: String, after request: [UInt8]) -> [UInt8]? {
        guard let socket = try? StreamSocket(connectingTo: address) else { return nil }
        return try? exchange(request, over: socket, tls: nil, limit: 2, deadline: .now + .seconds(1)).bytes
    }

    private static func exchange(
        _ request: [UInt8], over socket: StreamSocket, tls: TLSEngine?, limit: Int, deadline: Uptime
    ) throws(ConnectionFailure) -> Response {
        let channel = ServerChannel(socket, tls: tls)
        defer { channel.close() }
        var server = BlockingChannel(channel: channel, deadline: deadline)
        try server.connect()
        try server.send(request)
        var response = Response(bytes: try server.receive(upTo: limit))
        response.serverCertificates = tls?.serverCertificates ?? []
        response.clientCertificate = tls?.clientCertificate
        return response
    }
}
#endif
