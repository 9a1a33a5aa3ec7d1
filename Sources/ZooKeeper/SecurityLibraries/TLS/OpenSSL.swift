#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc
import _ZooKeeperMutex

typealias OpenSSL = FunctionTable<czk_openssl>

extension OpenSSL {
    private static let cache = Locked<OpenSSL?>(nil)
    private static let version1Cache = Locked<OpenSSL?>(nil)

    /// Returns OpenSSL 3.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    static func shared() throws(ZooKeeperError) -> OpenSSL {
        try cached(in: cache) { () throws(ZooKeeperError) in try OpenSSL(loading: "libssl.so.3") }
    }

    /// Returns OpenSSL 1.1, which only verifies certificates and decodes files.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    static func version1() throws(ZooKeeperError) -> OpenSSL {
        try cached(in: version1Cache) { () throws(ZooKeeperError) in try OpenSSL(loading: "libssl.so.1.1") }
    }

    var isVersion1: Bool { self.OSSL_LIB_CTX_new == nil }

    /// `false` if OpenSSL's configuration disables TLS, as when it requires a FIPS provider that is missing.
    var isUsable: Bool {
        let trial = self.SSL_CTX_new(self.TLS_client_method())
        self.SSL_CTX_free(trial)
        self.ERR_clear_error()
        return trial != nil
    }

    /// The name, version and date, such as `OpenSSL 3.0.15 3 Sep 2024`.
    var version: String { self.OpenSSL_version(0).map { String(cString: $0) } ?? "OpenSSL" }

    init(loading name: String) throws(ZooKeeperError) {
        try self.init(loading: [name], remedy: "TLS needs OpenSSL 3. Install it: apt install libssl3") {
            czk_bind_openssl($0, $1)
        }
        // Without `OPENSSL_INIT_NO_ATEXIT`, `exit` would free the library's state while our threads are using it.
        let noCleanupAtExit: UInt64 = 0x8_0000
        let loadErrorStrings: UInt64 = 0x20_0002
        _ = self.OPENSSL_init_ssl(noCleanupAtExit | loadErrorStrings, nil)
    }

    /// The first entry in the calling thread's error queue, which describes the root cause.
    struct Failure {
        /// The TLS alert that the peer sent, if that is the cause.
        var alert: Int?
        /// The reason as a number, which is unique only within one part of OpenSSL.
        var number = 0
        var reason: String
    }

    /// Returns the cause of the failure that has just occurred on this thread, and clears the error queue.
    func takeFailure() -> Failure {
        let error = self.ERR_peek_error()
        defer { self.ERR_clear_error() }
        // The layout of an error code is described in `<openssl/err.h>`.
        let systemErrorFlag: UInt = 0x8000_0000
        let isSystemError = !isVersion1 && error & systemErrorFlag != 0
        let library = isVersion1 ? error >> 24 : (error >> 23) & 0xFF
        let reason = Int(isVersion1 ? error & 0xFFF : error & 0x7F_FFFF)
        if isSystemError { return Failure(reason: String(cString: strerror(Int32(reason)))) }
        let sslLibrary: UInt = 20
        let firstAlert: Int = 1000
        let isAlert = library == sslLibrary && (firstAlert..<firstAlert + 256).contains(reason)
        return Failure(
            alert: isAlert ? reason - firstAlert : nil, number: reason,
            reason: self.ERR_reason_error_string(error).map { String(cString: $0) } ?? "OpenSSL error \(error)")
    }

    /// Removes and returns the contents of a memory BIO.
    func drain(_ bio: OpaquePointer?) -> [UInt8] {
        let count = self.BIO_ctrl_pending(bio)
        guard count > 0 else { return [] }
        return [UInt8](unsafeUninitializedCapacity: count) { buffer, length in
            length = Swift.max(0, Int(self.BIO_read(bio, buffer.baseAddress, Int32(clamping: count))))
        }
    }

    /// Calls `body` with a BIO that reads `bytes`.
    func reading<Result>(_ bytes: [UInt8], _ body: (OpaquePointer) -> Result?) -> Result? {
        bytes.withUnsafeBytes { bytes in
            guard let source = self.BIO_new_mem_buf(bytes.baseAddress, Int32(clamping: bytes.count)) else { return nil }
            defer { _ = self.BIO_free(source) }
            return body(source)
        }
    }

    /// Returns the elements of a stack, without taking ownership of them.
    func elements(of stack: UnsafeRawPointer?) -> [OpaquePointer] {
        (0..<Swift.max(0, self.OPENSSL_sk_num(stack))).compactMap { self.OPENSSL_sk_value(stack, $0) }
    }
}
#endif
