internal import CZooKeeper
import Glibc
import Locking

typealias OpenSSL = FunctionTable<czk_openssl>

extension OpenSSL {
    private static let cache = Locked<OpenSSL?>(nil)

    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    static func shared() throws(ZooKeeperError) -> OpenSSL {
        try cached(in: cache) { () throws(ZooKeeperError) in try OpenSSL(loading: "libssl.so.3") }
    }

    init(loading name: String) throws(ZooKeeperError) {
        try self.init(loading: name, remedy: "TLS needs OpenSSL 3. Install it: apt install libssl3") {
            czk_bind_openssl($0, $1)
        }
        // Without `OPENSSL_INIT_NO_ATEXIT`, `exit` would free the library's state while our threads are using it.
        let (noCleanupAtExit, loadErrorStrings): (UInt64, UInt64) = (0x8_0000, 0x20_0002)
        _ = self.OPENSSL_init_ssl(noCleanupAtExit | loadErrorStrings, nil)
    }

    /// The first entry in the calling thread's error queue, which describes the root cause.
    struct Failure {
        /// The TLS alert that the peer sent, if that is the cause.
        var alert: Int?
        var reason: String
    }

    /// Returns the cause of the failure that has just occurred on this thread, and clears the error queue.
    func takeFailure() -> Failure {
        let error = self.ERR_peek_error()
        defer { self.ERR_clear_error() }
        // The layout of an error code is described in `<openssl/err.h>`.
        let (isSystemError, library, reason) = (error & 0x8000_0000 != 0, (error >> 23) & 0xFF, Int(error & 0x7F_FFFF))
        if isSystemError { return Failure(reason: String(cString: strerror(Int32(reason)))) }
        let (sslLibrary, firstAlert): (UInt, Int) = (20, 1000)
        let isAlert = library == sslLibrary && (firstAlert..<firstAlert + 256).contains(reason)
        return Failure(
            alert: isAlert ? reason - firstAlert : nil,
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

    /// Creates a client context from the files in `settings`. The caller must free it.
    func makeContext(_ settings: TLS) throws(ConnectionFailure) -> OpaquePointer {
        self.ERR_clear_error()
        guard let context = self.SSL_CTX_new(self.TLS_client_method()) else {
            throw .tls("cannot initialize OpenSSL (\(takeFailure().reason)): check its configuration file")
        }
        do {
            try configure(context, settings)
            return context
        } catch {
            self.SSL_CTX_free(context)
            throw error
        }
    }

    private func configure(_ context: OpaquePointer, _ settings: TLS) throws(ConnectionFailure) {
        func check(_ result: Int32, _ problem: String, _ remedy: String) throws(ConnectionFailure) {
            guard result == 1 else { throw .tls("\(problem) (\(takeFailure().reason)): \(remedy)") }
        }
        // Keep a higher minimum version from the system's configuration.
        let (setMinimumVersion, getMinimumVersion, version12): (Int32, Int32, Int) = (123, 130, 0x0303)
        let minimum = Swift.max(version12, self.SSL_CTX_ctrl(context, getMinimumVersion, 0, nil))
        try check(
            Int32(self.SSL_CTX_ctrl(context, setMinimumVersion, minimum, nil)), "cannot require TLS 1.2",
            "check OpenSSL's configuration file")
        let (noRenegotiation, verifyPeer, pemFormat): (UInt64, Int32, Int32) = (1 << 30, 1, 1)
        _ = self.SSL_CTX_set_options(context, noRenegotiation)
        self.SSL_CTX_set_verify(context, verifyPeer, nil)

        let expectation = "it must be a readable PEM file with a certificate"
        if settings.authorityFile.isEmpty {
            try check(
                self.SSL_CTX_set_default_verify_paths(context), "cannot load the system's trust store",
                "specify an authority file")
        } else {
            try check(
                self.SSL_CTX_load_verify_file(context, settings.authorityFile),
                "cannot load the authority file \(settings.authorityFile)", expectation)
        }
        guard !settings.certificateFile.isEmpty else { return }

        let keyFile = settings.keyFile.isEmpty ? settings.certificateFile : settings.keyFile
        // Always supply a password, even an empty one, or OpenSSL would prompt for it on the terminal.
        let password = strdup(settings.keyPassword)
        self.SSL_CTX_set_default_passwd_cb_userdata(context, password)
        defer {
            self.SSL_CTX_set_default_passwd_cb_userdata(context, nil)
            free(password)
        }
        // Load the key first. In the other order, a key for another certificate would look like an unreadable one.
        try check(
            self.SSL_CTX_use_PrivateKey_file(context, keyFile, pemFormat), "cannot load the private key in \(keyFile)",
            "it must be a readable PEM file, and an encrypted key needs the correct password")
        try check(
            self.SSL_CTX_use_certificate_chain_file(context, settings.certificateFile),
            "cannot load the certificate file \(settings.certificateFile)", expectation)
        guard self.SSL_CTX_check_private_key(context) == 1 else {
            self.ERR_clear_error()
            throw .tls("the key in \(keyFile) does not match the certificate in \(settings.certificateFile)")
        }
    }
}
