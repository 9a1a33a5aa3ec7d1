#if NIOTransport
import Glibc
import TestSupport
import Testing

@testable import ZooKeeper

/// Compares the SwiftNIO transport's decisions with those of OpenSSL, which the C transport uses.
@Suite(.startsIdleServers) struct TrustDifferentialTests {
    @Test func algorithmsGiveTheSameResult() async throws { try await Self.compare(TrustCase.algorithms) }
    @Test func pathsGiveTheSameResult() async throws { try await Self.compare(TrustCase.paths) }
    @Test func extensionsGiveTheSameResult() async throws { try await Self.compare(TrustCase.extensions) }
    @Test func namesGiveTheSameResult() async throws { try await Self.compare(TrustCase.names) }
    @Test func authorityFilesGiveTheSameResult() async throws { try await Self.compare(TrustCase.authorityFiles) }
    @Test func clientFilesGiveTheSameResult() async throws { try await Self.compare(TrustCase.clientFiles) }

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
        var options =
            item.serverOptions + ["-cert_chain", files["chain"], "-cipher", "DEFAULT@SECLEVEL=0", "-no-CAfile"]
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
            let openSSL = await CertificateFiles.connect(to: port, tls, host: item.host, overNIO: false)
            let nio = await CertificateFiles.connect(to: port, tls, host: item.host, overNIO: true)
            let isExpected =
                switch item.outcome {
                case .accepted: openSSL == nil && nio == nil
                case .rejected(let cause): openSSL != nil && nio?.contains(cause) == true
                case .stricter(let cause): openSSL == nil && nio?.contains(cause) == true
                }
            #expect(
                isExpected,
                "\(item.script): expected \(item.outcome); C: \(openSSL ?? "accepted"); NIO: \(nio ?? "accepted")")
        }
    }
}
#endif
