#if canImport(Glibc)
internal import CZooKeeperSupport
import _ZooKeeperMutex

/// MIT's Kerberos library. Cyrus SASL's plug-in for it can choose neither the credential cache nor the server's
/// principal, so the gateway calls it directly.
typealias GSSAPI = FunctionTable<czk_gssapi>

/// The library's description of an error.
struct KerberosError: Error {
    var reason: String
    var minorStatus: UInt32 = 0
}

extension GSSAPI {
    /// A name, a credential or a security context, which is released with its last reference.
    final class Handle {
        var pointer: UnsafeMutableRawPointer?
        private let release: (inout UInt32, inout UnsafeMutableRawPointer?) -> UInt32

        init(release: @escaping (inout UInt32, inout UnsafeMutableRawPointer?) -> UInt32) { self.release = release }

        deinit {
            var minor: UInt32 = 0
            if pointer != nil { KerberosExitGate.cleanUp { _ = release(&minor, &pointer) } }
        }
    }

    private static let cache = Locked<GSSAPI?>(nil)

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    static func shared() throws(ZooKeeperError) -> GSSAPI {
        try cached(in: cache) { () throws(ZooKeeperError) in try GSSAPI(loading: "libgssapi_krb5.so.2") }
    }

    init(loading name: String) throws(ZooKeeperError) {
        try self.init(loading: [name], remedy: "Kerberos needs MIT's library. Install it: apt install libgssapi-krb5-2")
        {
            czk_bind_gssapi($0, $1)
        }
        KerberosExitGate.install()
    }

    /// Makes a call that receives the address for its minor status, and returns whether it needs a further token.
    @discardableResult
    func check(_ call: (UnsafeMutablePointer<UInt32>) -> UInt32) throws(KerberosError) -> Bool {
        var minor: UInt32 = 0
        // The library must not be used while the process exits, so the gate then blocks this thread indefinitely.
        let major = KerberosExitGate.call { call(&minor) }
        // The upper half of a major status has the errors, and the lower half has flags; see RFC 2744, section 3.9.1.
        let hasFailed = major >> 16 != 0
        let continueNeeded: UInt32 = 1
        guard hasFailed else { return major & continueNeeded != 0 }
        var ignored: UInt32 = 0
        var position: UInt32 = 0
        var text: czk_gss_buffer = czk_gss_buffer()
        // Describe the minor status if there is one, because it comes from Kerberos and is more specific.
        let majorType: Int32 = 1
        let minorType: Int32 = 2
        let status = minor == 0 ? major : minor
        let type = minor == 0 ? majorType : minorType
        _ = KerberosExitGate.call { self.gss_display_status(&ignored, status, type, nil, &position, &text) }
        throw KerberosError(reason: String(decoding: take(&text), as: UTF8.self).sanitized, minorStatus: minor)
    }

    /// Makes a call that turns `input` into an output buffer, and returns that output.
    func transform(
        _ input: [UInt8],
        _ call: (UnsafeMutablePointer<UInt32>, UnsafePointer<czk_gss_buffer>, UnsafeMutablePointer<czk_gss_buffer>) ->
            UInt32
    ) throws(KerberosError) -> (output: [UInt8], continues: Bool) {
        var output = czk_gss_buffer()
        defer { _ = take(&output) }
        let continues = try check { minor in
            input.withUnsafeBytes { bytes in
                withUnsafePointer(to: czk_gss_buffer(length: bytes.count, value: bytes.baseAddress)) {
                    call(minor, $0, &output)
                }
            }
        }
        return (take(&output), continues)
    }

    /// - Parameter isService: Whether `text` has the form `service@host` instead of being a principal.
    func importName(_ text: String, isService: Bool = false) throws(KerberosError) -> Handle {
        let name = makeName()
        _ = try transform(Array(text.utf8)) { minor, text, _ in
            self.gss_import_name(
                minor, text, isService ? czk_gss_service_name() : czk_gss_principal_name(), &name.pointer)
        }
        return name
    }

    func makeName() -> Handle { Handle { self.gss_release_name(&$0, &$1) } }

    private func take(_ buffer: inout czk_gss_buffer) -> [UInt8] {
        var minor: UInt32 = 0
        defer { _ = self.gss_release_buffer(&minor, &buffer) }
        return Array(UnsafeRawBufferPointer(start: buffer.value, count: buffer.value == nil ? 0 : buffer.length))
    }
}
#endif
