#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc
import _ZooKeeperMutex

typealias CyrusSASL = FunctionTable<czk_sasl>

extension CyrusSASL {
    /// The names on Debian and on Fedora. The functions that this package uses are the same in both.
    static let names = ["libsasl2.so.2", "libsasl2.so.3"]
    private static let cache = Locked<CyrusSASL?>(nil)

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    static func shared() throws(ZooKeeperError) -> CyrusSASL {
        try cached(in: cache) { () throws(ZooKeeperError) in try CyrusSASL(loading: names) }
    }

    init(loading names: [String]) throws(ZooKeeperError) {
        let remedy = "DIGEST-MD5 needs Cyrus SASL. Install it: apt install libsasl2-2"
        try self.init(loading: names, remedy: remedy) { czk_bind_sasl($0, $1) }
        // Global callbacks would also apply to any other code in the process that uses the library.
        let status = self.sasl_client_init(nil)
        guard status == 0 else {
            throw ZooKeeperError(.libraryMissing, operation: "connect", detail: "\(remedy) (error \(status))")
        }
    }
}

/// The DIGEST-MD5 mechanism.
final class DigestExchange: SASLExchange {
    private enum Status {
        static let done: Int32 = 0
        static let proceed: Int32 = 1
        static let prompt: Int32 = 2
    }

    /// Serializes calls that use the library's global state, such as DIGEST-MD5's cache. The library locks that state
    /// only if the application has installed mutex functions.
    private static let globalState = Locked(())

    private let library: CyrusSASL
    private let user: String
    private let password: String
    private var connection: OpaquePointer?
    /// The responses to prompts, which the library may refer to until the exchange is disposed of.
    private var strings: [UnsafeMutablePointer<CChar>?] = []
    private var hasResponded = false
    private(set) var isComplete = false

    private var mechanism: String { "DIGEST-MD5 as \(user)" }

    init(user: String, password: String, library: CyrusSASL) throws(ConnectionFailure) {
        self.library = library
        self.user = user
        self.password = password
        // ZooKeeper uses fixed names.
        let service = "zookeeper"
        let server = "zk-sasl-md5"
        // This call may look up the local host name in DNS, so it must not hold the lock. It changes no global state.
        let creation = library.sasl_client_new(service, server, nil, nil, czk_sasl_callbacks(), 0, &connection)
        let status = Self.globalState.withLock { _ in
            guard creation == Status.done else { return creation }
            // ZooKeeper supports no SASL security layer, so the maximum strength stays zero.
            var properties = czk_sasl_properties()
            let securityProperties: Int32 = 101
            _ = library.sasl_setprop(connection, securityProperties, &properties)
            // Without an output buffer, this only selects the mechanism.
            return library.sasl_client_start(connection, "DIGEST-MD5", nil, nil, nil, nil)
        }
        guard status == Status.proceed else {
            throw ConnectionFailure(
                code: .libraryMissing,
                explanation: "the SASL mechanism DIGEST-MD5 is not available. Install it: apt install libsasl2-modules")
        }
    }

    deinit {
        Self.globalState.withLock { _ in library.sasl_dispose(&connection) }
        for string in strings { free(string) }
    }

    /// The token is empty, because Java's server rejects the one with which the library would resume an earlier exchange.
    func start() -> [UInt8] { [] }

    func respond(to challenge: [UInt8]) throws(ConnectionFailure) -> [UInt8]? {
        guard !challenge.isEmpty, !isPrematureProof(challenge) else { throw .incompleteExchange(mechanism) }
        guard let response = Self.globalState.withLock({ _ in step(challenge) }) else {
            throw .unprovenServer(mechanism, reason: failure)
        }
        hasResponded = true
        return isComplete && response.isEmpty ? nil : response
    }

    /// Returns whether the server has sent its final DIGEST-MD5 token before the client has responded to a challenge.
    /// The library would compare it with a value that does not exist yet, and crash.
    private func isPrematureProof(_ token: [UInt8]) -> Bool {
        !hasResponded && String(decoding: token.prefix(8), as: UTF8.self).lowercased() == "rspauth="
    }

    func handleRejection() -> ConnectionFailure {
        .sasl(
            "the server rejected the SASL user name or password of '\(user)': check them against the server's JAAS "
                + "configuration, and that the server allows DIGEST-MD5, which needs fips-mode=false since 3.9.6"
                + (PasswordFlaw(password.utf8).map { "; \($0)" } ?? ""))
    }

    private var failure: String { library.sasl_errdetail(connection).map { String(cString: $0) } ?? "unknown error" }

    /// Returns the next token, or `nil` after a failure.
    private func step(_ challenge: [UInt8]) -> [UInt8]? {
        var prompts: UnsafeMutablePointer<czk_sasl_prompt>?
        var token: UnsafeRawPointer? = nil
        var length: UInt32 = 0
        // The library parses challenges as C strings.
        let input = challenge + [0]
        // The library may prompt for values such as the password, after which the same step must be repeated.
        let maximumAttempts = 4
        for _ in 0..<maximumAttempts {
            let status = input.withUnsafeBytes {
                library.sasl_client_step(
                    connection, $0.baseAddress, UInt32(challenge.count), &prompts, &token,
                    &length)
            }
            guard status == Status.prompt else {
                isComplete = status == Status.done
                guard isComplete || status == Status.proceed else { return nil }
                return token.map { Array(UnsafeRawBufferPointer(start: $0, count: Int(length))) } ?? []
            }
            fillIn(prompts)
        }
        return nil
    }

    /// Stores the response in each prompt of a C array.
    private func fillIn(_ prompts: UnsafeMutablePointer<czk_sasl_prompt>?) {
        let endOfList: UInt = 0
        var prompt = prompts
        while let current = prompt, current.pointee.id != endOfList {
            let string = strdup(value(for: current.pointee))
            strings.append(string)
            current.pointee.result = UnsafeRawPointer(string)
            current.pointee.length = UInt32(string.map { strlen($0) } ?? 0)
            prompt = current + 1
        }
    }

    private func value(for prompt: czk_sasl_prompt) -> String {
        switch Int(prompt.id) {
        case CZK_SASL_CB_AUTHNAME: user
        case CZK_SASL_CB_PASS: password
        case CZK_SASL_CB_GETREALM: prompt.default_result.map { String(cString: $0) } ?? ""
        default: ""
        }
    }
}
#endif
