#if canImport(Glibc)
import _ZooKeeperMutex

/// The Kerberos identity of a client, which all of its sessions share.
///
/// The first ticket fixes the principal and the source. If a rewritten keytab or a `kinit` could change them, the client
/// would gain another principal's permissions, and its own ACLs would lock it out.
struct KerberosLogin: Sendable {
    private final class Shared: Sendable {
        let tickets = Locked<KerberosTickets?>(nil)
    }

    let server: SASL.KerberosServer
    private let library: GSSAPI
    private let configuredPrincipal: String?
    private let scope: SASLScope
    private let shared: Shared

    init(_ library: GSSAPI, server: SASL.KerberosServer, principal: String?, scope: SASLScope) {
        self.library = library
        self.server = server
        configuredPrincipal = principal
        self.scope = scope
        shared = scope.attachments.value(of: Shared.self) { Shared() }
    }

    /// The client's tickets, or `nil` until it has had one.
    var tickets: KerberosTickets? { shared.tickets.withLock { $0 } }

    private var principal: String? { tickets?.principal ?? configuredPrincipal }

    private func currentSource() -> KerberosSource { tickets?.source ?? KerberosSource(library) }

    /// Describes where the tickets come from, and how to obtain one.
    var remedy: String {
        let owner = principal.map { " for this client's principal, \($0.sanitized)" }
        guard let keytab = currentSource().keytab else {
            return "run kinit" + (owner ?? " or set KRB5_CLIENT_KTNAME to a keytab")
        }
        return "check that \(keytab.sanitized) (from KRB5_CLIENT_KTNAME or default_client_keytab_name) is a readable "
            + "keytab with a current key\(owner ?? "")"
    }

    /// Returns a context that uses an unexpired ticket, if the client has one. This call does not contact the KDC.
    func contextWithExistingTicket(for target: KerberosTarget) -> KerberosContext? {
        guard let tickets, let cache = tickets.cache(for: target) else { return nil }
        return try? KerberosContext(library, tickets.source.existingCredential(in: cache), target)
    }

    /// Returns a context that uses a ticket from the source, which is the keytab or else the default credential cache.
    /// This call can block until the KDC has responded.
    func contextWithNewTicket(for target: KerberosTarget) throws(KerberosError) -> KerberosContext {
        let source = currentSource()
        let credential: KerberosSource.Credential
        do {
            credential = try source.credential(for: principal)
        } catch {
            // The source no longer has this principal, but an earlier ticket-granting ticket may still be valid.
            guard let earlier = tickets?.newestCache else { throw error }
            let context = try KerberosContext(library, source.existingCredential(in: earlier), target)
            tickets?.record(earlier, for: target, expiry: context.expiry)
            return context
        }
        let context = try KerberosContext(library, credential.handle, target)
        // The principal is known only now, because the library chooses among several caches by the server's name. The
        // first ticket fixes the client's principal, and `adopt` rejects any other afterwards.
        let tickets = try adopt(source.principal(of: credential.handle), from: source)
        // Only later handshakes need the saved ticket, so a failure to save it does not fail this one.
        if let cache = try? source.save(credential) { tickets.record(cache, for: target, expiry: context.expiry) }
        return context
    }

    /// Returns the client's tickets. The first call fixes their principal and source, and a later one throws for
    /// another principal, whose permissions the client must not gain.
    private func adopt(_ principal: String, from source: KerberosSource) throws(KerberosError) -> KerberosTickets {
        let tickets = shared.tickets.withLock { adopted in
            let tickets = adopted ?? KerberosTickets(source, principal: principal, server: server, scope: scope)
            adopted = tickets
            return tickets
        }
        guard tickets.principal == principal else {
            throw KerberosError(reason: "the default principal has changed to \(principal.sanitized)")
        }
        return tickets
    }
}
#endif
