#if Tools && canImport(Glibc)
import Dispatch
import ZooKeeper

extension FourLetterWord {
    /// Sends the command over TLS, and returns the complete response. The server's certificate need not be valid.
    ///
    /// - Throws: The same errors as ``send(toPort:timeout:)``.
    func send(toPort port: Int, using certificates: ServerSecurity.Certificates, timeout: Duration) async throws
        -> String
    {
        try Task.checkCancellation()
        let deadline = ContinuousClock.now + timeout.bounded
        let tls = certificates.authority.tls(presenting: certificates.client)
        // The query blocks and cannot be interrupted, so a cancelled caller leaves it to time out.
        let (outcomes, outcome) = AsyncStream<Result<String, ZooKeeperError>>.makeStream()
        DispatchQueue.global().async {
            outcome.yield(
                Result { () throws(ZooKeeperError) in
                    try ServerQuery.send(
                        Array(word.utf8), toHost: "127.0.0.1", port: UInt16(port), tls: tls, timeout: timeout.bounded
                    ).text
                })
        }
        switch await outcomes.first(where: { _ in true }) {
        case nil: throw CancellationError()
        case .success(let response): return response
        case .failure(let error):
            // A test may have installed a certificate that the library's client rightly rejects.
            if error.code == .tlsFailed,
                let response = await OpenSSLCommand.send(
                    word, toPort: port, presenting: certificates.client, timeout: deadline - .now)
            {
                return response
            }
            try Task.checkCancellation()
            throw TestKitError(.noAnswer, error.detail)
        }
    }
}
#endif
