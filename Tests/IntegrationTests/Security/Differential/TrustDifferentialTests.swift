#if NIOTransport
import Glibc
import TestSupport
import Testing

@testable import ZooKeeper

/// Compares the C transport's decisions with those of the SwiftNIO transport, with and without OpenSSL.
///
/// To include OpenSSL 1.1, add a directory that contains `libssl.so.1.1` to `LD_LIBRARY_PATH`.
@Suite(.startsIdleServers) struct TrustDifferentialTests {
    @Test func algorithmsGiveTheSameResult() async throws { try await Self.compare(TrustCase.algorithms) }
    @Test func pathsGiveTheSameResult() async throws { try await Self.compare(TrustCase.paths) }
    @Test func extensionsGiveTheSameResult() async throws { try await Self.compare(TrustCase.extensions) }
    @Test func namesGiveTheSameResult() async throws { try await Self.compare(TrustCase.names) }
    @Test func constraintsGiveTheSameResult() async throws { try await Self.compare(TrustCase.constraints) }
    @Test func authorityFilesGiveTheSameResult() async throws { try await Self.compare(TrustCase.authorityFiles) }
    @Test func clientFilesGiveTheSameResult() async throws { try await Self.compare(TrustCase.clientFiles) }

    @Test(
        .enabled(if: access("/usr/bin/certtool", X_OK) == 0, "certtool is not installed: run zk-config/setup --interop")
    )
    func storesWithoutAPasswordGiveTheSameResult() async throws { try await Self.compare(TrustCase.gnuTLSStores) }

    @Test func authorityStoreWithRC2NeedsNoLegacyProvider() async {
        await #expect(processExitsWith: .success) {
            let script =
                "issue zk - 9 $local; openssl pkcs12 -export -legacy -nokeys -in zk.pem -passout pass: -out store"
            try await CertificateFiles.with(script) { files in
                try await files.listening("zk", []) { port in
                    setenv("OPENSSL_MODULES", files.directory, 1)
                    let tls = TLS(authorityFile: files["store"])
                    #expect(await CertificateFiles.connect(to: port, tls, as: .cTransport)?.contains("AES") == true)
                    let openSSL = OpenSSLVerifier(library: try .shared())
                    #expect(await CertificateFiles.connect(to: port, tls, as: .nio(openSSL)) == nil)
                }
            }
        }
    }

    /// This changes the environment, and so runs in its own process.
    @Test func systemStoresGiveTheSameResult() async {
        await #expect(processExitsWith: .success) {
            try await TrustDifferentialTests.compare(TrustCase.systemStores, usesSystemStore: true)
        }
    }

    private static func compare(_ cases: [TrustCase], usesSystemStore: Bool = false) async throws {
        try await CertificateFiles.with("\(TrustCase.functions)\nreissue; leaf client root; key rsa rsa") { common in
            for (number, item) in cases.enumerated() {
                try await common.run(
                    """
                    mkdir \(number); cp *.pem *.key \(number); cd \(number); password='\(item.password)'
                    \(TrustCase.functions)
                    \(item.script)
                    [ -e trusted ] || cp root.pem trusted; [ -e chain ] || cp issuer.pem chain
                    """)
                try await compare(item, CertificateFiles(directory: common["\(number)"]), usesSystemStore)
            }
        }
    }

    private static func compare(_ item: TrustCase, _ files: CertificateFiles, _ usesSystemStore: Bool) async throws {
        var tls = TLS()
        tls.verifiesHostName = item.verifiesHostName
        var options =
            ["-cert_chain", files["chain"], "-cipher", "DEFAULT@SECLEVEL=0", "-no-CAfile"] + item.serverOptions
        if usesSystemStore {
            setenv("SSL_CERT_FILE", files["trusted"], 1)
            setenv("SSL_CERT_DIR", "\(files.directory):\(files["hashed"])", 1)
        } else {
            (tls.authorityFile, tls.authorityPassword) = (files["trusted"], item.password)
        }
        if access(files["identity"], F_OK) == 0 {
            (tls.certificateFile, tls.keyPassword) = (files["identity"], item.password)
            if access(files["key"], F_OK) == 0 { tls.keyFile = files["key"] }
            options += ["-Verify", "3", "-verify_return_error", "-CAfile", files["root.pem"]]
        }
        try await files.listening("server", options) { port in
            func connect(_ client: CertificateFiles.Client) async -> String? {
                let failure = await CertificateFiles.connect(to: port, tls, host: item.host, as: client)
                #expect((failure ?? "").replacing(files.directory, with: "").count < 600, "\(item.script)")
                return failure
            }
            let (reference, swift) = (await connect(.cTransport), await connect(.nio(nil)))
            let isExpected =
                switch item.outcome {
                case .accepted: reference == nil && swift == nil
                case .rejected(let cause): reference != nil && swift?.contains(cause) == true
                case .stricter(let cause), .unsupported(let cause): reference == nil && swift?.contains(cause) == true
                }
            let results = "\(item.script): expected \(item.outcome); C: \(reference ?? "accepted")"
            #expect(isExpected, "\(results); without OpenSSL: \(swift ?? "accepted")")
            for library in [try OpenSSL.shared()] + [try? OpenSSL.version1()].compactMap(\.self) {
                let nio = await connect(.nio(OpenSSLVerifier(library: library)))
                var isSame = (nio == nil) == (reference == nil)
                // The reasons must agree too, unless the handshake rejects the key first. OpenSSL 1.1 has other words.
                if let reference, let nio, reference.contains("server's certificate"), !library.isVersion1 {
                    isSame =
                        reference.hasSuffix(nio) || ["decode error", "digitalSignature"].contains(where: nio.contains)
                }
                if case .unsupported = item.outcome { isSame = nio == swift }
                #expect(isSame, "\(results); with \(library.version): \(nio ?? "accepted")")
            }
        }
    }
}
#endif
