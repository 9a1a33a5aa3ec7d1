#if canImport(Glibc)
internal import CZooKeeperSupport

/// The GSSAPI mechanism of RFC 4752, without a security layer, which ZooKeeper does not support.
final class KerberosExchange: SASLExchange {
    private enum Flag {
        static let (mutual, sequence, integrity): (UInt32, UInt32, UInt32) = (2, 8, 32)
    }

    private let server: SASL.KerberosServer
    private let host: String
    private let login: KerberosLogin
    private let context: GSSAPI.Handle
    private let usesEarlierTickets: Bool
    private var peers: (credential: GSSAPI.Handle, target: GSSAPI.Handle)?
    /// Whether the server has proved its identity, so that only the choice of the security layer remains.
    private var isEstablished = false
    private(set) var isComplete = false

    private var library: GSSAPI { login.library }

    init(with server: SASL.KerberosServer, host: String, login: KerberosLogin) {
        (self.server, self.host, self.login) = (server, host, login)
        usesEarlierTickets = login.hasTickets
        context = GSSAPI.Handle { [library = login.library] in library.gss_delete_sec_context(&$0, &$1, nil) }
    }

    func handleRejection() -> ConnectionFailure {
        var failure = ConnectionFailure.sasl(
            "the server rejected the Kerberos ticket: check that it uses Kerberos, that its keytab is current, and "
                + "that the clocks agree. If its key has changed, run kinit again")
        // The ticket may be older than the server's key, and the next attempt can obtain a new one.
        if login.discardRenewableTickets(), usesEarlierTickets { failure.code = nil }
        return failure
    }

    func start() throws(ConnectionFailure) -> [UInt8] {
        do {
            let target =
                switch server {
                case .service(let service): try library.importName("\(service)@\(host)", isService: true)
                case .principal(let principal): try library.importName(principal)
                }
            let credential = try login.credential()
            peers = (credential, target)
            let token = try advance([])
            try login.adopt(credential)
            return token
        } catch {
            // These numbers are in `<krb5/krb5.h>`.
            let remedy =
                switch Int32(bitPattern: error.minorStatus) {
                case -1_765_328_228: "check that the KDC in krb5.conf is running and reachable"
                case -1_765_328_377:
                    "list the server by the host name in the server's principal, or specify that principal"
                default: login.remedy
                }
            throw .sasl("cannot obtain a Kerberos ticket (\(error.reason)): \(remedy)")
        }
    }

    func respond(to challenge: [UInt8]) throws(ConnectionFailure) -> [UInt8]? {
        guard !challenge.isEmpty else { throw .incompleteExchange("Kerberos") }
        do {
            return try isEstablished ? chooseNoSecurityLayer(offeredIn: challenge) : advance(challenge)
        } catch {
            throw .unprovenServer("Kerberos", reason: error.reason)
        }
    }

    private func advance(_ challenge: [UInt8]) throws(KerberosError) -> [UInt8] {
        var granted: UInt32 = 0
        let (token, continues) = try library.transform(challenge) { minor, input, output in
            library.gss_init_sec_context(
                minor, peers?.credential.pointer, &context.pointer, peers?.target.pointer, czk_gss_kerberos(),
                Flag.mutual | Flag.sequence | Flag.integrity, 0, nil, challenge.isEmpty ? nil : input, nil, output,
                &granted, nil)
        }
        guard continues || granted & Flag.mutual != 0 else { throw KerberosError(reason: "no mutual authentication") }
        isEstablished = !continues
        return token
    }

    /// Both messages consist of a bit mask of layers and a three-byte buffer size.
    private func chooseNoSecurityLayer(offeredIn challenge: [UInt8]) throws(KerberosError) -> [UInt8] {
        let noLayer: UInt8 = 1
        let offer = try library.transform(challenge) { library.gss_unwrap($0, context.pointer, $1, $2, nil, nil) }
            .output
        guard offer.count == 4, offer[0] & noLayer != 0 else {
            throw KerberosError(reason: "it requires a security layer")
        }
        let choice = try library.transform([noLayer, 0, 0, 0]) {
            library.gss_wrap($0, context.pointer, 0, 0, $1, nil, $2)
        }
        isComplete = true
        return choice.output
    }
}
#endif
