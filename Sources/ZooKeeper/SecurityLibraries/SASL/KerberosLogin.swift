#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc
import Locking

/// The Kerberos identity of one session. It never changes, because the session's ACLs would otherwise lock it out.
///
/// The login has a credential cache of its own, in memory. With a keytab, it uses only that cache, because the library
/// would prefer any ticket in the default one. Without a keytab, the cache keeps a copy of the tickets, in case `kinit`
/// replaces them with those of another principal.
final class KerberosLogin: Sendable {
    let library: GSSAPI
    private let keytab = getenv("KRB5_CLIENT_KTNAME").map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }
    private let cache = "MEMORY:zookeeper-\(UInt64.random(in: 0 ... .max))"
    /// The principal of the first ticket that was obtained.
    private let principal = Locked<String?>(nil)
    private let isFilled = Locked(false)

    init(_ library: GSSAPI) { self.library = library }

    deinit { destroyCache() }

    /// Whether an exchange has obtained tickets since they were last discarded.
    var hasTickets: Bool { isFilled.withLock { $0 } }

    /// Discards the tickets and returns `true` if there is a keytab with which to obtain new ones.
    func discardRenewableTickets() -> Bool {
        guard keytab != nil else { return false }
        destroyCache()
        isFilled.withLock { $0 = false }
        return true
    }

    private func destroyCache() {
        var (context, handle): (UnsafeMutableRawPointer?, UnsafeMutableRawPointer?) = (nil, nil)
        guard library.krb5_init_context(&context) == 0 else { return }
        if library.krb5_cc_resolve(context, cache, &handle) == 0 { _ = library.krb5_cc_destroy(context, handle) }
        library.krb5_free_context(context)
    }

    /// Describes where the tickets come from, and how to obtain one.
    var remedy: String {
        if let keytab {
            return "check that KRB5_CLIENT_KTNAME (\(keytab.sanitized)) is a readable keytab with a current key"
        }
        return principal.withLock { $0 }.map { "run kinit for \($0.sanitized), which is this session's principal" }
            ?? "run kinit or set KRB5_CLIENT_KTNAME to a keytab"
    }

    /// Returns a credential for the session's principal. This call can block until the KDC has responded.
    func credential() throws(KerberosError) -> GSSAPI.Handle {
        let known = principal.withLock { $0 }
        do {
            return try acquire(known, cache: keytab == nil ? nil : cache)
        } catch {
            guard keytab == nil, let known, let copy = try? acquire(known, cache: cache) else { throw error }
            return copy
        }
    }

    /// Makes the principal of a credential the session's own. Call this after the credential has been used, because the
    /// library chooses among several caches by the server's name.
    func adopt(_ credential: GSSAPI.Handle) throws(KerberosError) {
        let found = try name(of: credential)
        let first = principal.withLock { principal in
            principal = principal ?? found
            return principal
        }
        guard first == found else {
            throw KerberosError(reason: "the credential cache has changed to \(found.sanitized)")
        }
        isFilled.withLock { $0 = true }
        guard keytab == nil else { return }
        // Without the copy, only a reconnect after another principal's `kinit` fails.
        _ = try? library.check { czk_gss_store(library.gss_store_cred_into, $0, credential.pointer, cache) }
    }

    /// - Parameter cache: The credential cache, or `nil` for the default one.
    private func acquire(_ principal: String?, cache: String?) throws(KerberosError) -> GSSAPI.Handle {
        let name = principal == nil ? nil : try library.importName(principal ?? "")
        let credential = GSSAPI.Handle { [library] in library.gss_release_cred(&$0, &$1) }
        defer { withExtendedLifetime(name) {} }
        try library.check {
            czk_gss_acquire(library.gss_acquire_cred_from, $0, name?.pointer, cache, keytab, &credential.pointer)
        }
        return credential
    }

    private func name(of credential: GSSAPI.Handle) throws(KerberosError) -> String {
        let name = library.makeName()
        defer { withExtendedLifetime((name, credential)) {} }
        try library.check { library.gss_inquire_cred($0, credential.pointer, &name.pointer, nil, nil, nil) }
        let text = try library.transform([]) { minor, _, text in
            library.gss_display_name(minor, name.pointer, text, nil)
        }
        return String(decoding: text.output, as: UTF8.self)
    }
}
#endif
