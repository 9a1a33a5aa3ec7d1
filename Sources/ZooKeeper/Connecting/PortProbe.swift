/// Finds out whether a server's port uses TLS.
struct PortProbe {
    /// Sends a request to a numeric address over a new connection without TLS, and waits up to a second for two bytes.
    /// Returns fewer if the server closes the connection first, and `nil` after any other failure.
    let firstBytes: (_ address: String, _ request: [UInt8]) -> [UInt8]?

    /// Returns whether the port at a numeric address accepts only TLS. This call blocks for up to two seconds.
    func requiresTLS(_ address: String) -> Bool {
        // A port that accepts plaintext responds to a four-letter command, even if only to reject it. A TLS port
        // waits for the five bytes of a record header.
        guard let response = firstBytes(address, Self.status), response.isEmpty || isTLS(response) else {
            return false
        }
        return isTLS(response) || isTLS(firstBytes(address, Self.clientHello))
    }

    /// Returns whether the port at a numeric address accepts only plaintext. This call blocks for up to two seconds.
    func lacksTLS(_ address: String) -> Bool {
        guard let response = firstBytes(address, Self.status), !response.isEmpty, !isTLS(response) else {
            return false
        }
        // With `client.portUnification`, a port accepts both.
        return firstBytes(address, Self.clientHello) == []
    }

    /// A TLS record starts with its type, here an alert or a handshake, and the major version 3.
    private func isTLS(_ bytes: [UInt8]?) -> Bool { bytes == [21, 3] || bytes == [22, 3] }

    private static let status = Array("srvr\n".utf8)

    /// A minimal TLS 1.2 ClientHello with one cipher suite, which any TLS server either accepts or rejects with an alert.
    private static let clientHello: [UInt8] = {
        let headers: [UInt8] = [22, 3, 1, 0, 45, 1, 0, 0, 41, 3, 3]
        let sessionCipherAndCompression: [UInt8] = [0, 0, 2, 0xC0, 0x2F, 1, 0]
        return headers + [UInt8](repeating: 0, count: 32) + sessionCipherAndCompression
    }()
}
