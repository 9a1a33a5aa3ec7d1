#if canImport(Glibc)
/// The GSSAPI mechanism of RFC 4752, without a security layer, which ZooKeeper does not support.
final class KerberosExchange: SASLExchange {
    private let target: KerberosTarget
    private let login: KerberosLogin
    private var context: KerberosContext?
    private var usesEarlierTicket = false
    private(set) var isComplete = false

    init(host: String, login: KerberosLogin) {
        target = KerberosTarget(login.server, host: host)
        self.login = login
    }

    func handleRejection() -> ConnectionFailure {
        var failure = ConnectionFailure.sasl(
            "the server rejected the Kerberos ticket: check that it uses Kerberos, that its keytab is current, and "
                + "that the clocks agree. If its key has changed, run kinit again")
        // The ticket may be older than the server's key, and the next attempt can obtain a new one.
        login.tickets?.discardTicket(for: target)
        if usesEarlierTicket { failure.code = nil }
        return failure
    }

    func start() throws(ConnectionFailure) -> [UInt8] {
        do {
            let existing = login.contextWithExistingTicket(for: target)
            let context = if let existing { existing } else { try login.contextWithNewTicket(for: target) }
            self.context = context
            usesEarlierTicket = existing != nil
            return context.firstToken
        } catch {
            // These numbers are in `<krb5/krb5.h>`.
            let unreachableKDC: Int32 = -1_765_328_228
            let unknownServerPrincipal: Int32 = -1_765_328_377
            let remedy =
                switch Int32(bitPattern: error.minorStatus) {
                case unreachableKDC: "check that the KDC in krb5.conf is running and reachable"
                case unknownServerPrincipal:
                    "list the server by the host name in the server's principal, or specify that principal"
                default: login.remedy
                }
            throw .sasl("cannot obtain a Kerberos ticket (\(error.reason)): \(remedy)")
        }
    }

    func respond(to challenge: [UInt8]) throws(ConnectionFailure) -> [UInt8]? {
        guard let context, !challenge.isEmpty else { throw .incompleteExchange("Kerberos") }
        do {
            guard context.isEstablished else { return try context.advance(challenge) }
            let choice = try context.chooseNoSecurityLayer(offeredIn: challenge)
            isComplete = true
            return choice
        } catch {
            throw .unprovenServer("Kerberos", reason: error.reason)
        }
    }
}
#endif
