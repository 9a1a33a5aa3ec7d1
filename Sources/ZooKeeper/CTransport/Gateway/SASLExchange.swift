internal import CZooKeeper
import Glibc
import Locking

typealias CyrusSASL = FunctionTable<czk_sasl>

extension CyrusSASL {
    private static let cache = Locked<CyrusSASL?>(nil)

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    static func shared() throws(ZooKeeperError) -> CyrusSASL {
        try cached(in: cache) { () throws(ZooKeeperError) in try CyrusSASL(loading: "libsasl2.so.2") }
    }

    init(loading name: String) throws(ZooKeeperError) {
        let remedy = "SASL needs Cyrus SASL. Install it: apt install libsasl2-2"
        try self.init(loading: name, remedy: remedy) { czk_bind_sasl($0, $1) }
        // Global callbacks would also apply to any other code in the process that uses the library.
        let status = self.sasl_client_init(nil)
        guard status == 0 else {
            throw ZooKeeperError(.libraryMissing, operation: "connect", detail: "\(remedy) (error \(status))")
        }
    }
}

/// The client side of one SASL exchange. It computes the tokens, and performs no I/O with the ZooKeeper server.
final class SASLExchange {
    private enum Status {
        static let (done, proceed, prompt): (Int32, Int32, Int32) = (0, 1, 2)
    }

    /// Serializes calls that use the library's global state, such as DIGEST-MD5's cache. The library locks that state
    /// only if the application has installed mutex functions.
    private static let globalState = Locked(())

    private let library: CyrusSASL
    private let settings: SASL
    private var connection: OpaquePointer?
    /// The responses to prompts, which the library may refer to until the exchange is disposed of.
    private var strings: [UnsafeMutablePointer<CChar>?] = []
    private var hasResponded = false
    /// Whether the server has proved its identity, so that the client needs no further token from it.
    private(set) var isComplete = false

    init(_ settings: SASL, host: String, library: CyrusSASL) throws(ConnectionFailure) {
        (self.library, self.settings) = (library, settings)
        let (mechanism, service, server, package) =
            switch settings.mechanism {
            // ZooKeeper uses fixed names for DIGEST-MD5.
            case .digestMD5: ("DIGEST-MD5", "zookeeper", "zk-sasl-md5", "libsasl2-modules")
            case .kerberos(let service): ("GSSAPI", service, host, "libsasl2-modules-gssapi-mit")
            }
        // This call may look up the local host name in DNS, so it must not hold the lock. It changes no global state.
        let creation = library.sasl_client_new(service, server, nil, nil, czk_sasl_callbacks(), 0, &connection)
        let status = Self.globalState.withLock { _ in
            guard creation == Status.done else { return creation }
            // ZooKeeper supports no SASL security layer, so the maximum strength stays zero.
            var properties = czk_sasl_properties()
            let securityProperties: Int32 = 101
            _ = library.sasl_setprop(connection, securityProperties, &properties)
            // Without an output buffer, this only selects the mechanism.
            return library.sasl_client_start(connection, mechanism, nil, nil, nil, nil)
        }
        guard status == Status.proceed else {
            throw ConnectionFailure(
                code: .libraryMissing,
                explanation: "the SASL mechanism \(mechanism) is not available. Install it: apt install \(package)")
        }
    }

    deinit {
        Self.globalState.withLock { _ in library.sasl_dispose(&connection) }
        for string in strings { free(string) }
    }

    /// Returns the first token. With Kerberos, this call blocks until the KDC has responded.
    func start() throws(ConnectionFailure) -> [UInt8] {
        // Java's DIGEST-MD5 server rejects the token with which the library would resume an earlier exchange.
        guard case .kerberos = settings.mechanism else { return [] }
        guard let token = step([]) else {
            throw .sasl(
                "cannot obtain a Kerberos ticket (\(failure)): run kinit or set KRB5_CLIENT_KTNAME to a keytab, and "
                    + "check that the KDC knows the server's principal")
        }
        return token
    }

    /// Returns the response to a token from the server, or `nil` if the exchange is complete and needs none.
    func respond(to challenge: [UInt8]) throws(ConnectionFailure) -> [UInt8]? {
        // A server reports success even if it has not authenticated the client, so only its tokens count.
        guard !challenge.isEmpty, !isPrematureProof(challenge) else {
            throw .sasl(
                "the server did not complete \(settings): check the credentials, and that the server's JAAS "
                    + "configuration has a 'Server' section for this mechanism")
        }
        let response: [UInt8]? =
            switch settings.mechanism {
            case .digestMD5: Self.globalState.withLock { _ in step(challenge) }
            // A call that may wait for the KDC must not block other sessions.
            case .kerberos: step(challenge)
            }
        guard let response else {
            throw .sasl(
                "the server could not prove its identity in \(settings) (\(failure)): check the server's address")
        }
        hasResponded = true
        return isComplete && response.isEmpty ? nil : response
    }

    /// Returns whether the server has sent its final DIGEST-MD5 token before the client has responded to a challenge.
    /// The library would compare it with a value that does not exist yet, and crash.
    private func isPrematureProof(_ token: [UInt8]) -> Bool {
        guard case .digestMD5 = settings.mechanism, !hasResponded else { return false }
        return String(decoding: token.prefix(8), as: UTF8.self).lowercased() == "rspauth="
    }

    /// The failure to report if the server responds with an error.
    var rejection: ConnectionFailure {
        switch settings.mechanism {
        case .digestMD5(let user, _):
            .sasl(
                "the server rejected the SASL user name or password of '\(user)': check them against the server's JAAS "
                    + "configuration, and that the server allows DIGEST-MD5")
        case .kerberos:
            .sasl(
                "the server rejected the Kerberos ticket: check that it uses Kerberos, that its keytab is current, and "
                    + "that the clocks agree")
        }
    }

    private var failure: String { library.sasl_errdetail(connection).map { String(cString: $0) } ?? "unknown error" }

    /// Returns the next token, or `nil` after a failure.
    private func step(_ challenge: [UInt8]) -> [UInt8]? {
        var prompts: UnsafeMutablePointer<czk_sasl_prompt>?
        var (token, length): (UnsafeRawPointer?, UInt32) = (nil, 0)
        // The library parses challenges as C strings.
        let input = challenge + [0]
        for _ in 0..<4 {
            let status = input.withUnsafeBytes {
                library.sasl_client_step(
                    connection, challenge.isEmpty ? nil : $0.baseAddress, UInt32(challenge.count), &prompts, &token,
                    &length)
            }
            guard status == Status.prompt else {
                isComplete = status == Status.done
                guard isComplete || status == Status.proceed else { return nil }
                return token.map { Array(UnsafeRawBufferPointer(start: $0, count: Int(length))) } ?? []
            }
            var prompt = prompts
            while let current = prompt, current.pointee.id != 0 {
                let string = strdup(value(for: current.pointee))
                strings.append(string)
                current.pointee.result = UnsafeRawPointer(string)
                current.pointee.length = UInt32(string.map { strlen($0) } ?? 0)
                prompt = current + 1
            }
        }
        return nil
    }

    private func value(for prompt: czk_sasl_prompt) -> String {
        switch (Int(prompt.id), settings.mechanism) {
        case (CZK_SASL_CB_AUTHNAME, .digestMD5(let user, _)): user
        case (CZK_SASL_CB_PASS, .digestMD5(_, let password)): password
        case (CZK_SASL_CB_GETREALM, _): prompt.default_result.map { String(cString: $0) } ?? ""
        default: ""
        }
    }
}
