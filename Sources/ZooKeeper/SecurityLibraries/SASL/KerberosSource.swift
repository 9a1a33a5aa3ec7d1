#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// A private credential cache in memory, which is destroyed with its last reference.
final class KerberosCache: Sendable {
    let name = "MEMORY:zookeeper-\(UInt64.random(in: 0 ... .max))"
    private let library: GSSAPI

    init(_ library: GSSAPI) { self.library = library }

    deinit {
        KerberosExitGate.cleanUp {
            var (context, handle): (UnsafeMutableRawPointer?, UnsafeMutableRawPointer?) = (nil, nil)
            guard library.krb5_init_context(&context) == 0 else { return }
            if library.krb5_cc_resolve(context, name, &handle) == 0 { _ = library.krb5_cc_destroy(context, handle) }
            library.krb5_free_context(context)
        }
    }
}

/// Where new tickets come from: a keytab if the environment names one, or else the default credential cache.
struct KerberosSource: Sendable {
    let library: GSSAPI
    let keytab = getenv("KRB5_CLIENT_KTNAME").map { String(cString: $0) }.flatMap { $0.isEmpty ? nil : $0 }

    /// Returns a current credential. This call can block until the KDC has responded.
    ///
    /// - Parameter cache: The cache to use with a keytab, because the library would prefer any ticket in the default one.
    func credential(for principal: String?, cache: KerberosCache) throws(KerberosError) -> GSSAPI.Handle {
        try acquire(principal, cache: keytab == nil ? nil : cache, keytab: keytab)
    }

    /// Ensures that `cache` has the tickets of a credential from ``credential(for:cache:)``.
    func save(_ credential: GSSAPI.Handle, in cache: KerberosCache) throws(KerberosError) {
        guard keytab == nil else { return }
        try library.check { czk_gss_store(library.gss_store_cred_into, $0, credential.pointer, cache.name) }
    }

    /// Returns a credential for the tickets in `cache`, or in the default cache, without contacting the KDC.
    func existingCredential(in cache: KerberosCache?) throws(KerberosError) -> GSSAPI.Handle {
        // Only an empty keytab keeps the library from refreshing tickets that are past half of their lifetime.
        try acquire(nil, cache: cache, keytab: "MEMORY:empty-\(UInt64.random(in: 0 ... .max))")
    }

    /// Returns the principal that a new login would have, without contacting the KDC.
    func defaultPrincipal() -> String? {
        guard let keytab else { return try? principal(of: existingCredential(in: nil)) }
        return KerberosExitGate.call { firstPrincipal(in: keytab) }
    }

    func principal(of credential: GSSAPI.Handle) throws(KerberosError) -> String {
        let name = library.makeName()
        defer { withExtendedLifetime((name, credential)) {} }
        try library.check { library.gss_inquire_cred($0, credential.pointer, &name.pointer, nil, nil, nil) }
        let text = try library.transform([]) { minor, _, text in
            library.gss_display_name(minor, name.pointer, text, nil)
        }
        return String(decoding: text.output, as: UTF8.self)
    }

    private func acquire(_ principal: String?, cache: KerberosCache?, keytab: String?) throws(KerberosError)
        -> GSSAPI.Handle
    {
        let name = principal == nil ? nil : try library.importName(principal ?? "")
        let credential = GSSAPI.Handle { [library] minor, pointer in
            withExtendedLifetime(cache) { library.gss_release_cred(&minor, &pointer) }
        }
        defer { withExtendedLifetime(name) {} }
        let cacheName = cache?.name
        try library.check {
            czk_gss_acquire(library.gss_acquire_cred_from, $0, name?.pointer, cacheName, keytab, &credential.pointer)
        }
        return credential
    }

    private func firstPrincipal(in keytab: String) -> String? {
        typealias Pointer = UnsafeMutableRawPointer?
        var (context, table, cursor): (Pointer, Pointer, Pointer) = (nil, nil, nil)
        var (entry, text) = (czk_keytab_entry(), UnsafeMutablePointer<CChar>?.none)
        guard library.krb5_init_context(&context) == 0 else { return nil }
        defer { library.krb5_free_context(context) }
        guard library.krb5_kt_resolve(context, keytab, &table) == 0 else { return nil }
        defer { _ = library.krb5_kt_close(context, table) }
        guard library.krb5_kt_start_seq_get(context, table, &cursor) == 0 else { return nil }
        defer { _ = library.krb5_kt_end_seq_get(context, table, &cursor) }
        guard library.krb5_kt_next_entry(context, table, &entry, &cursor) == 0 else { return nil }
        defer { _ = library.krb5_free_keytab_entry_contents(context, &entry) }
        guard library.krb5_unparse_name(context, entry.principal, &text) == 0, let text else { return nil }
        defer { library.krb5_free_unparsed_name(context, text) }
        return String(cString: text)
    }
}
#endif
