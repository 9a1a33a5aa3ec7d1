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
            var context: UnsafeMutableRawPointer? = nil
            var handle: UnsafeMutableRawPointer? = nil
            guard library.krb5_init_context(&context) == 0 else { return }
            if library.krb5_cc_resolve(context, name, &handle) == 0 { _ = library.krb5_cc_destroy(context, handle) }
            library.krb5_free_context(context)
        }
    }
}

/// Where new tickets come from: the client keytab if there is one, or else the default credential cache.
struct KerberosSource: Sendable {
    struct Credential {
        let handle: GSSAPI.Handle
        /// The private cache that has the tickets, or `nil` if they are in the default cache.
        fileprivate let cache: KerberosCache?
    }

    let library: GSSAPI
    let keytab: String?

    /// Reads `krb5.conf`, so call this initializer only on a thread that may block.
    init(_ library: GSSAPI) {
        let variable = getenv("KRB5_CLIENT_KTNAME").map { String(cString: $0) }
        let name = variable ?? KerberosExitGate.call { Self.configuredKeytab(library) }
        self.library = library
        keytab = name == "" ? nil : name
    }

    /// Returns a current credential. This call can block until the KDC has responded.
    func credential(for principal: String?) throws(KerberosError) -> Credential {
        // A keytab needs a private cache, because the library would prefer any ticket in the default one.
        let cache = keytab == nil ? nil : KerberosCache(library)
        return Credential(handle: try acquire(principal, cache: cache, keytab: keytab), cache: cache)
    }

    /// Returns a private cache that has the tickets of `credential`.
    func save(_ credential: Credential) throws(KerberosError) -> KerberosCache {
        if let cache = credential.cache { return cache }
        // The destination must be new. MIT Kerberos 1.19 empties it first, even if it is also the source.
        let copy = KerberosCache(library)
        try library.check { czk_gss_store(library.gss_store_cred_into, $0, credential.handle.pointer, copy.name) }
        return copy
    }

    /// Returns a credential for the tickets in `cache`, without contacting the KDC.
    func existingCredential(in cache: KerberosCache) throws(KerberosError) -> GSSAPI.Handle {
        // Only an empty keytab keeps the library from refreshing tickets that are past half of their lifetime.
        try acquire(nil, cache: cache, keytab: "MEMORY:empty-\(UInt64.random(in: 0 ... .max))")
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

    /// Returns a credential. For each argument that is `nil`, the library uses its default.
    private func acquire(_ principal: String?, cache: KerberosCache?, keytab: String?) throws(KerberosError)
        -> GSSAPI.Handle
    {
        let name: GSSAPI.Handle? = if let principal { try library.importName(principal) } else { nil }
        // The credential keeps its cache alive, because a cache is destroyed with its last reference.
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

    /// Returns `default_client_keytab_name` or its built-in default, unless that file is unreadable. The name is often a
    /// pattern for all users of a machine, most of whom have no keytab and run `kinit`.
    private static func configuredKeytab(_ library: GSSAPI) -> String? {
        var context: UnsafeMutableRawPointer? = nil
        var table: UnsafeMutableRawPointer? = nil
        guard library.krb5_init_context(&context) == 0 else { return nil }
        defer { library.krb5_free_context(context) }
        guard library.krb5_kt_client_default(context, &table) == 0 else { return nil }
        defer { _ = library.krb5_kt_close(context, table) }
        let capacity = 2 * Int(PATH_MAX)
        var text = [UInt8](repeating: 0, count: capacity)
        let status = text.withUnsafeMutableBytes {
            library.krb5_kt_get_name(context, table, $0.bindMemory(to: CChar.self).baseAddress, UInt32(capacity))
        }
        guard status == 0 else { return nil }
        let name = String(decoding: text.prefix { $0 != 0 }, as: UTF8.self)
        let filePrefix = "FILE:"
        let isUnreadableFile = name.hasPrefix(filePrefix) && access(String(name.dropFirst(filePrefix.count)), R_OK) != 0
        return isUnreadableFile ? nil : name
    }
}
#endif
