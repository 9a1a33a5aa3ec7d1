import Subprocess
import Testing

@testable import ZooKeeper

/// A directory of certificates that a test makes with the `openssl` command, and TLS servers that use them.
///
/// The servers are `openssl s_server`, which starts much faster than ZooKeeper.
struct CertificateFiles {
    let directory: String

    /// `issue NAME ISSUER DAYS [OPTIONS]` writes `NAME.pem` and `NAME.key`. An issuer of `-` signs with the new key.
    private static let functions = """
        issue() {
            name=$1 issuer=$2 days=$3; shift 3
            [ -e $name.key ] || openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out $name.key
            [ $issuer = - ] && signer="-key $name.key" || signer="-CA $issuer.pem -CAkey $issuer.key"
            printf '%s\\n' subjectKeyIdentifier=none authorityKeyIdentifier=none "$@" >extensions
            openssl req -new -key $name.key -subj "/CN=${name%-*}" |
                openssl x509 -req $signer -days $days -extfile extensions ${hash:-} -out $name.pem
        }
        authority=basicConstraints=CA:TRUE local=subjectAltName=IP:127.0.0.1 elsewhere=subjectAltName=IP:127.0.0.9
        """

    /// Runs `script`, which can call `issue`, and then `body`. The text of a name after its hyphen is not in the subject.
    static func with(_ script: String, _ body: (CertificateFiles) async throws -> Void) async throws {
        try await withDirectory { directory in
            let files = CertificateFiles(directory: directory)
            try await files.run(script)
            try await body(files)
        }
    }

    subscript(name: String) -> String { name.isEmpty ? "" : "\(directory)/\(name)" }

    func run(_ script: String) async throws {
        let result = try await Subprocess.run(
            .name("sh"), arguments: ["-ec", "cd '\(directory)'\n\(Self.functions)\n\(script)"], output: .discarded,
            error: .string(limit: 100_000))
        try #require(result.terminationStatus.isSuccess, "\(result.standardError)")
    }

    /// Runs a server with the certificate `name`, and calls `body` with a function that connects to it. That function
    /// returns the reason for a failure.
    func serving(
        _ name: String, _ options: [String] = [], _ body: (_ connect: (TLS) async -> String?) async throws -> Void
    ) async throws {
        try await listening(name, options) { port in try await body { await Self.connect(to: port, $0) } }
    }

    /// Runs a server with the certificate `name`, and calls `body` with its port.
    func listening(_ name: String, _ options: [String], _ body: (UInt16) async throws -> Void) async throws {
        let command = [
            "s_server", "-accept", "127.0.0.1:0", "-www", "-cert", self["\(name).pem"], "-key", self["\(name).key"],
        ]
        _ = try await Subprocess.run(
            .name("openssl"), arguments: Arguments(command + options), input: .none, output: .sequence,
            error: .discarded
        ) { execution in
            defer { try? execution.send(signal: .kill) }
            for try await line in execution.standardOutput.strings() where line.hasPrefix("ACCEPT") {
                let port = try #require(line.split(separator: ":").last.flatMap { UInt16($0) })
                return try await body(port)
            }
            Issue.record("the server for \(name) did not start")
        }
    }

    /// A transport and its verifier.
    enum Client {
        case cTransport
        #if NIOTransport
        /// `nil` stands for a system without OpenSSL.
        case nio(OpenSSLVerifier?)
        #endif

        /// The client of the transport that the environment selects.
        static func selected() throws -> Self {
            #if NIOTransport
            if SelectedTransport.isNIO { return .nio(try .installed()) }
            #endif
            return .cTransport
        }
    }

    /// Connects to the loopback address as if it belonged to `host`, and returns the reason for a failure.
    static func connect(to port: UInt16, _ tls: TLS, host: String = "127.0.0.1", as client: Client? = nil) async
        -> String?
    {
        await withCheckedContinuation { continuation in
            DetachedThread.start("test") {
                do {
                    let response = try query(port, tls, host, client ?? .selected())
                    continuation.resume(returning: response == Array("HTTP".utf8) ? nil : "no response")
                } catch {
                    let reason = (error as? ConnectionFailure)?.reason ?? "\(error)"
                    continuation.resume(returning: reason)
                }
            }
        }
    }

    private static func query(_ port: UInt16, _ tls: TLS, _ host: String, _ client: Client) throws -> [UInt8] {
        let request = Array("GET / HTTP/1.0\r\n\r\n".utf8)
        #if NIOTransport
        if case .nio(let openSSL) = client {
            return try NIOQuery.send(
                request, to: "127.0.0.1:\(port)",
                tls: NIOTLSConnector(settings: tls, openSSL: openSSL).makeClient(host: host), limit: 4,
                timeout: .seconds(60), on: NIOEventLoop.shared())
        }
        #endif
        let connector = try TLSConnector(tls)
        return try ServerQuery.send(request, to: ["127.0.0.1:\(port)"], limit: 4, deadline: .now + .seconds(60)) {
            () throws(ConnectionFailure) in
            try TLSEngine(connector, host: host)
        }.bytes
    }
}
