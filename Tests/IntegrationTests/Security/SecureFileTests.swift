import Glibc
import TestSupport
import Testing

@testable import ZooKeeper

/// The formats and contents of the files with certificates and keys.
@Suite(.startsIdleServers) struct SecureFileTests {
    private func expect(
        _ failure: String?, mentions cause: String, _ name: String, sourceLocation: SourceLocation = #_sourceLocation
    ) {
        #expect(failure?.contains(cause) == true, "\(name): \(failure ?? "connected")", sourceLocation: sourceLocation)
    }

    @Test func everyKindOfAuthorityFileAcceptsOnlyValidServers() async throws {
        let script = """
            issue root - 9 $authority; issue issuer-a root 9 $authority; issue issuer-b - 9 $authority
            issue issuer-forged - 9 $authority
            issue good issuer-a 9 $local; issue misnamed issuer-a 9 $elsewhere; issue expired issuer-a -1 $local
            issue forged issuer-forged 9 $local; issue sibling root 9 $local
            cat issuer-b.pem issuer-a.pem >twins.pem; cat issuer-a.pem issuer-b.pem >reversed.pem
            openssl x509 -in root.pem -outform DER -out root.der
            openssl pkcs12 -export -nokeys -in root.pem -passout pass:secret -out root.p12
            openssl pkcs12 -export -legacy -nokeys -in root.pem -passout pass:secret -out legacy.p12
            keytool -importcert -noprompt -file root.pem -storetype PKCS12 -storepass secret -keystore keytool.p12
            """
        let authorities = [
            "root.pem", "root.der", "root.p12", "legacy.p12", "keytool.p12", "issuer-a.pem", "twins.pem",
            "reversed.pem",
        ]
        let servers: [(name: String, issuer: String, cause: String?)] = [
            ("good", "a", nil), ("misnamed", "a", "not valid for the host name"), ("expired", "a", "has expired"),
            ("forged", "forged", "unknown authority"),
        ]
        try await CertificateFiles.with(script) { files in
            for (server, issuer, cause) in servers {
                try await files.serving(server, ["-cert_chain", files["issuer-\(issuer).pem"]]) { connect in
                    for name in authorities {
                        var tls = TLS(authorityFile: files[name])
                        if name.hasSuffix(".p12") { tls.authorityPassword = "secret" }
                        let failure = await connect(tls)
                        if let cause {
                            expect(failure, mentions: cause, name)
                        } else {
                            #expect(failure == nil, "\(name)")
                        }
                    }
                }
            }
            // Trusting an intermediate does not extend to its root.
            try await files.serving("sibling", ["-cert_chain", files["root.pem"]]) { connect in
                expect(
                    await connect(TLS(authorityFile: files["issuer-a.pem"])), mentions: "unknown authority", "sibling")
            }
            try await files.serving("good") { connect in
                let failure = await connect(TLS(authorityFile: files["root.pem"]))
                expect(failure, mentions: "'CN=issuer' is neither sent by the server nor in", "no intermediate")
            }
        }
    }

    @Test func serverCertificateInTheAuthorityFileIsTrustedOnlyForItself() async throws {
        let script = """
            issue root - 9 $authority; issue pinned root 9 $local basicConstraints=CA:FALSE; issue sibling root 9 $local
            issue child pinned 9 $local
            """
        try await CertificateFiles.with(script) { files in
            let tls = TLS(authorityFile: files["pinned.pem"])
            for options in [[], ["-cert_chain", files["root.pem"]]] {
                try await files.serving("pinned", options) { connect in #expect(await connect(tls) == nil) }
            }
            for name in ["sibling", "child"] {
                try await files.serving(name, ["-cert_chain", files["pinned.pem"]]) { connect in
                    expect(await connect(tls), mentions: "the server's certificate", name)
                }
            }
        }
    }

    @Test func expiredOrWeakIntermediateInTheAuthorityFileIsRejected() async throws {
        let script = """
            issue root - 9 $authority; openssl genrsa -out weak.key 1024; issue weak root 9 $authority
            issue expired root -1 $authority; issue of-weak weak 9 $local; issue of-expired expired 9 $local
            """
        try await CertificateFiles.with(script) { files in
            for (name, cause) in [("weak", "too weak"), ("expired", "has expired")] {
                try await files.serving("of-\(name)") { connect in
                    expect(await connect(TLS(authorityFile: files["\(name).pem"])), mentions: cause, name)
                }
            }
        }
    }

    @Test func serverWithAWeakKeyOrHashIsRejected() async throws {
        let script = """
            issue root - 9 $authority; openssl genrsa -out weak.key 1024; issue weak root 9 $local
            hash=-sha1; issue sha1 root 9 $local
            """
        try await CertificateFiles.with(script) { files in
            for (name, cause) in [("weak", "too weak"), ("sha1", "SHA-1")] {
                try await files.serving(name, ["-cipher", "DEFAULT@SECLEVEL=0"]) { connect in
                    expect(await connect(TLS(authorityFile: files["root.pem"])), mentions: cause, name)
                }
            }
        }
    }

    @Test func selfSignedServersWithOneSubjectAreVerifiedSeparately() async throws {
        let script = """
            issue zk-first - 9 $local; issue zk-second - 9 $local; issue zk-misnamed - 9 $elsewhere
            issue zk-expired - -1 $local; cat zk-*.pem >all; issue zk-forged - 9 $local
            issue leaf - 9 $local basicConstraints=CA:FALSE; issue child leaf 9 $local; cat leaf.pem >>all
            """
        let causes: [String: String?] = [
            "zk-first": nil, "zk-second": nil, "zk-misnamed": "host name", "zk-expired": "has expired",
            "zk-forged": "unknown authority", "leaf": nil, "child": "the server's certificate",
        ]
        try await CertificateFiles.with(script) { files in
            for (name, cause) in causes {
                try await files.serving(name) { connect in
                    let failure = await connect(TLS(authorityFile: files["all"]))
                    if let cause { expect(failure, mentions: cause, name) } else { #expect(failure == nil, "\(name)") }
                }
            }
        }
    }

    @Test func clientCertificateIsReadFromEveryFormatAndFailuresNameTheirCause() async throws {
        let script = """
            issue root - 9 $authority; issue issuer root 9 $authority; issue server root 9 $local
            issue client root 9; issue chained issuer 9; issue usage root 9 extendedKeyUsage=serverAuth
            openssl genrsa -out weak.key 512; issue weak root 9; hash=-sha1; issue sha1 root 9
            openssl x509 -in client.pem -outform DER -out client.der; openssl pkey -in client.key -outform DER -out key.der
            openssl pkcs8 -topk8 -in client.key -outform DER -passout pass:secret -out encrypted.der
            store="openssl pkcs12 -export -in chained.pem -inkey chained.key -certfile issuer.pem -passout pass:secret"
            $store -out client.p12; $store -legacy -out legacy.p12
            openssl pkcs12 -export -in client.pem -inkey client.key -passout pass: -out open.p12
            openssl pkcs12 -export -nokeys -in client.pem -passout pass: -out keyless.p12; : >empty
            openssl pkcs12 -export -nocerts -inkey client.key -certfile root.pem -passout pass: -out mismatched.p12
            printf '\\376\\355\\376\\355' >'my store.jks'; head -c 300 client.pem >cut.pem; echo text >text
            """
        let cases: [(certificate: String, key: String, password: String, cause: String?)] = [
            ("client.der", "key.der", "", nil), ("client.pem", "encrypted.der", "secret", nil),
            ("client.p12", "", "secret", nil), ("legacy.p12", "", "secret", nil), ("open.p12", "", "", nil),
            ("client.p12", "", "wrong", "the correct password"), ("legacy.p12", "", "", "the correct password"),
            ("client.der", "encrypted.der", "", "the correct password"), ("client.pem", "", "", "no private key"),
            ("client.der", "", "", "no private key"), ("weak.pem", "weak.key", "", "key is too weak"),
            ("sha1.pem", "sha1.key", "", "SHA-1"), ("usage.pem", "usage.key", "", "lacks clientAuth"),
            ("client.pem", "server.key", "", "does not match"), ("cut.pem", "client.key", "", "damaged or incomplete"),
            ("text", "", "", "no certificate"), ("missing", "", "", "No such file"),
            ("mismatched.p12", "", "", "mismatched.p12"), ("client.pem", "encrypted.der", "pässword", "password"),
            ("client.pem", "encrypted.der", String(repeating: "x", count: 5000), "password"),
            ("keyless.p12", "", "", "keyless.p12"), ("client.pem", "empty", "", "key file"),
            ("my store.jks", "", "", "my store.p12' -deststoretype PKCS12"),
        ]
        try await CertificateFiles.with(script) { files in
            try await files.serving("server", ["-Verify", "3", "-verify_return_error", "-CAfile", files["root.pem"]]) {
                connect in
                for (certificate, key, password, cause) in cases {
                    let failure = await connect(
                        TLS(
                            authorityFile: files["root.pem"], certificateFile: files[certificate], keyFile: files[key],
                            keyPassword: password))
                    if let cause {
                        expect(failure, mentions: cause, certificate)
                    } else {
                        #expect(failure == nil, "\(certificate)")
                    }
                }
            }
        }
    }

    @Test func clientCompletesItsChainFromTheAuthorityFile() async throws {
        let script = """
            issue root - 9 $authority; issue policy root 9 $authority; issue issuer policy 9 $authority
            issue server root 9 $local; issue client issuer 9; cat root.pem policy.pem issuer.pem >all
            """
        try await CertificateFiles.with(script) { files in
            let tls = TLS(
                authorityFile: files["all"], certificateFile: files["client.pem"], keyFile: files["client.key"])
            try await files.serving("server", ["-Verify", "3", "-verify_return_error", "-CAfile", files["root.pem"]]) {
                connect in
                #expect(await connect(tls) == nil)
            }
        }
    }

    @Test func systemTrustStoreAcceptsOnlyValidServers() async {
        await #expect(processExitsWith: .success) {
            let script = """
                issue root - 9 $authority; issue other - 9 $authority; issue good root 9 $local
                issue misnamed root 9 $elsewhere; issue expired root -1 $local; issue forged other 9 $local
                mkdir hashed; cp root.pem hashed; openssl rehash hashed
                """
            let causes = [
                "good": nil, "misnamed": "host name", "expired": "has expired", "forged": "unknown authority",
            ]
            try await CertificateFiles.with(script) { files in
                for (file, directory) in [("root.pem", "missing"), ("missing", "hashed")] {
                    setenv("SSL_CERT_FILE", files[file], 1)
                    setenv("SSL_CERT_DIR", files[directory], 1)
                    let contexts = try (0..<2).map { _ in try TrustContext.shared(for: TLS(), library: .shared()) }
                    #expect(contexts[0] === contexts[1])
                    for (name, cause) in causes {
                        try await files.serving(name) { connect in
                            let failure = await connect(TLS())
                            #expect(
                                cause.map { failure?.contains($0) == true } ?? (failure == nil),
                                "\(name): \(failure ?? "")")
                        }
                    }
                }
            }
        }
    }

    @Test func authoritiesAreDecodedAgainOnlyWhenTheirFileChanges() async throws {
        try await CertificateFiles.with("issue one - 9 $local; issue two - 9 $local; cp one.pem trusted") { files in
            let (library, tls) = (try OpenSSL.shared(), TLS(authorityFile: files["trusted"]))
            let contexts = try (0..<2).map { _ in try TrustContext.shared(for: tls, library: library) }
            #expect(contexts[0] === contexts[1])
            try await files.serving("one") { connect in
                #expect(await connect(tls) == nil)
                try await files.run("cp two.pem trusted")
                expect(await connect(tls), mentions: "unknown authority", "replaced")
            }
        }
    }

    /// A pipe delivers its contents only once.
    @Test func fileWithKeyAndCertificateIsReadOnce() async throws {
        try await CertificateFiles.with("issue both - 9 $local") { files in
            var ends: [Int32] = [-1, -1]
            try #require(pipe(&ends) == 0)
            defer { close(ends[0]) }
            let bytes = try ["both.key", "both.pem"].flatMap { try CertificateFile(files[$0], role: "").bytes }
            _ = write(ends[1], bytes, bytes.count)
            close(ends[1])
            let tls = TLS(authorityFile: files["both.pem"], certificateFile: "/proc/self/fd/\(ends[0])", keyFile: "")
            #expect(throws: Never.self) { try TLSEngine(TLSConnector(tls), host: "localhost") }
        }
    }
}
