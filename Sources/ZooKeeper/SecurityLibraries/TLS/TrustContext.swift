#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc
import _ZooKeeperMutex

/// An OpenSSL context with the authorities that may sign the servers' certificates.
///
/// Decoding a trust store of the system's size takes a tenth of a second, so all clients of the process share a context
/// until its file changes.
///
/// `@unchecked Sendable`: nothing changes after initialization, and OpenSSL lets threads share a context.
final class TrustContext: @unchecked Sendable {
    enum Authorities {
        /// An authority file, in which every certificate is trusted.
        case listed(CertificateFile, password: String)
        /// The system's trust store. `directories` replaces OpenSSL's own, unless it is `nil`.
        case system(CertificateFile?, directories: [String]?)
    }

    /// Everything that a shared context is made from.
    private struct Source: Equatable {
        /// `nil` if the system has only a directory of authorities.
        var file: CertificateFile?
        /// When the system's directories last changed. OpenSSL reads them on demand, and keeps what it has found.
        var directoryTimes: [Int] = []
    }

    private final class Slot: Sendable {
        let file: String
        let password: String
        /// Locked while the context is created, so that concurrent handshakes wait for one result.
        let current = Locked<(source: Source, context: TrustContext)?>(nil)

        init(file: String, password: String) {
            self.file = file
            self.password = password
        }
    }

    /// The most recently used slot comes last.
    private static let slots = Locked<[Slot]>([])
    private static let maximumSlots = 16

    let pointer: OpaquePointer
    private let library: OpenSSL

    /// Returns the context for the current contents of the authority file, or of the system's trust store if no file is
    /// configured. This call can block.
    ///
    /// Creating a context is slow, so the process caches it in a slot for the file's path and password, together with
    /// the source that it was made from. Concurrent handshakes wait for one result on the slot's own lock.
    static func shared(for settings: TLS, library: OpenSSL) throws(ConnectionFailure) -> TrustContext {
        let slot = slots.withLock { slots in
            let index = slots.firstIndex {
                $0.file == settings.authorityFile && $0.password == settings.authorityPassword
            }
            // Move the slot to the end, so that the least recently used one is evicted first.
            let slot: Slot
            if let index {
                slot = slots.remove(at: index)
            } else {
                slot = Slot(file: settings.authorityFile, password: settings.authorityPassword)
            }
            slots.append(slot)
            if slots.count > maximumSlots { slots.removeFirst() }
            return slot
        }
        let file = slot.file.isEmpty ? nil : try CertificateFile(slot.file, role: "authority file")
        let source = file.map { Source(file: $0) } ?? systemSource(library)
        return try slot.current.withLock { current throws(ConnectionFailure) in
            if let current, current.source == source { return current.context }
            let context = try TrustContext(
                file.map { .listed($0, password: slot.password) } ?? .system(source.file, directories: nil),
                library: library)
            current = (source, context)
            return context
        }
    }

    /// Returns a value that changes with the system's trust store, so that a cached context can be replaced. OpenSSL
    /// reads the directories on demand, so their modification times stand in for their contents.
    private static func systemSource(_ library: OpenSSL) -> Source {
        func path(_ variable: String, or standard: UnsafePointer<CChar>?) -> String {
            (UnsafePointer(getenv(variable)) ?? standard).map { String(cString: $0) } ?? ""
        }
        let directories = path("SSL_CERT_DIR", or: library.X509_get_default_cert_dir()).split(separator: ":")
        let times = directories.flatMap { directory in
            var status = stat()
            _ = stat(String(directory), &status)
            return [status.st_mtim.tv_sec, status.st_mtim.tv_nsec]
        }
        let file = path("SSL_CERT_FILE", or: library.X509_get_default_cert_file())
        return Source(file: try? CertificateFile(file, role: "system's trust store"), directoryTimes: times)
    }

    init(_ authorities: Authorities, library: OpenSSL) throws(ConnectionFailure) {
        library.ERR_clear_error()
        guard let pointer = library.SSL_CTX_new(library.TLS_client_method()) else {
            throw .tls("cannot initialize OpenSSL (\(library.takeFailure().reason)): check its configuration file")
        }
        self.pointer = pointer
        self.library = library
        // Keep a higher minimum version from the system's configuration.
        let setMinimumVersion: Int32 = 123
        let getMinimumVersion: Int32 = 130
        let version12: Int = 0x0303
        let minimum = max(version12, library.SSL_CTX_ctrl(pointer, getMinimumVersion, 0, nil))
        guard library.SSL_CTX_ctrl(pointer, setMinimumVersion, minimum, nil) == 1 else {
            throw .tls("cannot require TLS 1.2 (\(library.takeFailure().reason)): check OpenSSL's configuration file")
        }
        let noRenegotiation: UInt64 = 1 << 30
        let verifyPeer: Int32 = 1
        _ = library.SSL_CTX_set_options(pointer, noRenegotiation)
        library.SSL_CTX_set_verify(pointer, verifyPeer, nil)
        installIssuerCheck()
        switch authorities {
        case .listed(let file, let password):
            try add(file, password: password)
            trustEveryCertificate()
        case .system(let file, let directories):
            // As in OpenSSL, the directories still apply if the system's file is missing or damaged.
            if let file { try? add(file, password: "") }
            guard addSystemDirectories(directories) else {
                throw .tls(
                    "cannot load the system's trust store (\(library.takeFailure().reason)): specify an authority file")
            }
        }
    }

    deinit { library.SSL_CTX_free(pointer) }

    var store: UnsafeMutableRawPointer? { library.SSL_CTX_get_cert_store(pointer) }

    private func add(_ file: CertificateFile, password: String) throws(ConnectionFailure) {
        let bundle = try CertificateBundle(file, contents: .certificates, password: password, library: library)
        defer { withExtendedLifetime(bundle) {} }
        for certificate in bundle.certificates where library.X509_STORE_add_cert(store, certificate) != 1 {
            throw file.failure(library.takeFailure().reason)
        }
    }

    /// Adds `directories`, or OpenSSL's default locations if it is `nil`. Returns whether all of them were added.
    private func addSystemDirectories(_ directories: [String]?) -> Bool {
        let success: Int32 = 1
        if let directories {
            let results = directories.map { library.SSL_CTX_load_verify_locations(pointer, nil, $0) }
            return results.allSatisfy { $0 == success }
        }
        let directoryResult = library.SSL_CTX_set_default_verify_dir(pointer)
        // OpenSSL 1.1 lacks this function.
        let storeResult = library.SSL_CTX_set_default_verify_store?(pointer) ?? success
        return directoryResult == success && storeResult == success
    }

    /// Makes every certificate in the store a trust anchor, as Java does, even if it is not a root.
    private func trustEveryCertificate() {
        // On the store, this flag would also shorten the chain that OpenSSL builds for the client's own certificate.
        _ = library.X509_VERIFY_PARAM_set_flags(library.SSL_CTX_get0_param(pointer), OpenSSL.allowPartialChain)
        // The first lookup would otherwise sort the store while another thread reads it.
        library.OPENSSL_sk_sort(library.X509_STORE_get0_objects(store))
    }

    /// Makes OpenSSL call `mayLink` for each issuer that it considers for a chain. OpenSSL tries only one issuer, so
    /// that function rules out those that are bound to fail.
    private func installIssuerCheck() {
        // A C function cannot capture the library, so each version needs its own function.
        if library.isVersion1 {
            library.X509_STORE_set_check_issued(store) {
                (try? OpenSSL.version1())?.mayLink($1, to: $2, in: $0) == true ? 1 : 0
            }
        } else {
            library.X509_STORE_set_check_issued(store) {
                (try? OpenSSL.shared())?.mayLink($1, to: $2, in: $0) == true ? 1 : 0
            }
        }
    }
}
#endif
