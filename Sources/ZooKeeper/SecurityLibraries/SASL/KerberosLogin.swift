#if canImport(Glibc)
import Locking

/// The Kerberos identity of one session. It never changes, because the session's ACLs would otherwise lock it out.
///
/// A new session shares the tickets of the client's earlier ones, unless the keytab or the default cache now has another
/// principal.
final class KerberosLogin: Sendable {
    /// The client's most recent tickets, and the source's default principal when they were first obtained.
    private final class Latest: Sendable {
        let value = Locked<(tickets: KerberosTickets, defaultPrincipal: String)?>(nil)
    }

    let server: SASL.KerberosServer
    private let source: KerberosSource
    private let scope: SASLScope
    private let latest: Latest
    private let adopted = Locked<KerberosTickets?>(nil)

    init(_ library: GSSAPI, server: SASL.KerberosServer, scope: SASLScope) {
        (source, self.server, self.scope) = (KerberosSource(library: library), server, scope)
        latest = scope.attachments.value(of: Latest.self) { Latest() }
    }

    /// The session's tickets, or `nil` until it has had one.
    var tickets: KerberosTickets? { adopted.withLock { $0 } }

    /// Describes where the tickets come from, and how to obtain one.
    var remedy: String {
        if let keytab = source.keytab {
            return "check that KRB5_CLIENT_KTNAME (\(keytab.sanitized)) is a readable keytab with a current key"
        }
        return tickets.map { "run kinit for \($0.principal.sanitized), which is this session's principal" }
            ?? "run kinit or set KRB5_CLIENT_KTNAME to a keytab"
    }

    /// Returns a context that uses an unexpired ticket, if the client has one. This call does not contact the KDC.
    func contextWithExistingTicket(for target: KerberosTarget) -> KerberosContext? {
        if tickets == nil, let (shared, principal) = latest.value.withLock({ $0 }), shared.newestCache != nil,
            shared.source.keytab == source.keytab, source.defaultPrincipal() == principal
        {
            adopted.withLock { $0 = $0 ?? shared }
        }
        guard let cache = tickets?.cache(for: target) else { return nil }
        return try? KerberosContext(source.library, source.existingCredential(in: cache), target)
    }

    /// Returns a context that uses a ticket from the source. This call can block until the KDC has responded.
    func contextWithNewTicket(for target: KerberosTarget) throws(KerberosError) -> KerberosContext {
        let (cache, defaultPrincipal) = (KerberosCache(source.library), source.defaultPrincipal())
        let credential: GSSAPI.Handle
        do {
            credential = try source.credential(for: tickets?.principal, cache: cache)
        } catch {
            // The source no longer has this principal, but an earlier ticket-granting ticket may still be valid.
            guard let earlier = tickets?.newestCache else { throw error }
            let context = try KerberosContext(source.library, source.existingCredential(in: earlier), target)
            tickets?.record(earlier, for: target, expiry: context.expiry)
            return context
        }
        let context = try KerberosContext(source.library, credential, target)
        // The principal is known only now, because the library chooses among several caches by the server's name.
        let tickets = try adopt(source.principal(of: credential), defaultPrincipal: defaultPrincipal)
        if (try? source.save(credential, in: cache)) != nil {
            tickets.record(cache, for: target, expiry: context.expiry)
        }
        return context
    }

    private func adopt(_ principal: String, defaultPrincipal: String?) throws(KerberosError) -> KerberosTickets {
        let (tickets, isNew) = adopted.withLock { adopted in
            let tickets = adopted ?? KerberosTickets(source, principal: principal, server: server, scope: scope)
            defer { adopted = tickets }
            return (tickets, adopted == nil)
        }
        guard tickets.principal == principal else {
            throw KerberosError(reason: "the credential cache has changed to \(principal.sanitized)")
        }
        if isNew { latest.value.withLock { $0 = (tickets, defaultPrincipal ?? principal) } }
        return tickets
    }
}
#endif
