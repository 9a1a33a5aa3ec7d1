import ArgumentParser
import Testing
import ZooKeeper

@testable import zklock

/// Parsing of credentials and server lists in the various forms that users save them in.
@Suite struct SavedTextTests {
    private static let clean = "me:se:crét"

    private static func utf16(_ text: String, isBigEndian: Bool, mark: Bool = true) -> [UInt8] {
        ((mark ? [0xFEFF] : []) + Array(text.utf16)).flatMap { unit in
            let pair = [UInt8(unit >> 8), UInt8(unit & 0xFF)]
            return isBigEndian ? pair : pair.reversed()
        }
    }

    static let savedCredentials: [[UInt8]] =
        [
            clean, "\(clean)\n", "\(clean)\r\npassword rotated in January", "\(clean)\r", "\u{FEFF}\(clean)\n",
            "  \(clean)\t \n",
            "\n\n\(clean)\n", "# of the nightly jobs\n\n\(clean)\n", "\"\(clean)\"\n", "'\(clean)'", "me: se:crét",
            "me :se:crét\u{A0}",
        ].map { Array($0.utf8) } + [
            utf16(clean + "\r\n", isBigEndian: false), utf16("\n" + clean, isBigEndian: true),
            utf16(clean, isBigEndian: false, mark: false), utf16(clean, isBigEndian: true, mark: false),
            // A shell has appended a line break of one byte.
            utf16(clean, isBigEndian: false) + [0x0A],
        ]

    @Test(arguments: savedCredentials) func credentialIsParsedRegardlessOfEncodingAndWhitespace(bytes: [UInt8]) throws {
        #expect(try Credential(saved: bytes, in: "x") == .digest(user: "me", password: "se:crét"))
    }

    @Test(arguments: [
        ("", "is empty"), (" \n\t\n", "is empty"), ("# me:secret\n", "is empty"), ("secret", "no colon"),
        (":secret", "no user"), ("digest:me:secret", "scheme"), ("addauth digest me:secret", "zkCli.sh"),
        ("// Owner: us\nClient { org.apache.zookeeper.server.auth.DigestLoginModule password=\"secret\"; };", "JAAS"),
        ("// Owner: us\nme:secret", "comment"), (#"{"user": "me", "password": "secret"}"#, "JSON"),
        ("username: me\npassword: secret", "YAML"), ("ZKLOCK_AUTH=me:secret", "environment"),
        ("me:", "no password"), ("me:''", "no password"), (#""me":"secret""#, "quote"),
    ])
    func malformedCredentialIsReportedWithoutQuotingIt(text: String, reason: String) throws {
        let error = #expect(throws: ValidationError.self) {
            _ = try Credential(saved: Array(text.utf8), in: "the file")
        }
        let message = try #require(error).message
        #expect(message.contains("the file") && message.contains(reason) && !message.contains("secret"), "\(message)")
    }

    @Test func userWithTheNameOfASchemeCanBeWrittenWithASpace() throws {
        #expect(try Credential(saved: "digest :a:b", in: "x") == .digest(user: "digest", password: "a:b"))
    }

    private func servers(_ text: String) throws -> String? {
        try Setting("ZKLOCK_SERVERS") { _ in Array(text.utf8) }?.serverList()
    }

    @Test(arguments: ["me:secret", "/secret", "//secret", "me:no/secret"]) func passwordInPlaceOfAFileIsNotShown(
        text: String
    ) {
        let error = #expect(throws: ValidationError.self) {
            try Setting("FILE") { _ in Array(text.utf8) }?.fileContents()
        }
        #expect(error?.message.contains("secret") == false)
    }

    @Test(arguments: [("/dev/zero", "65536 bytes"), ("/dev/missing", "/dev/missing")])
    func unusableFileIsReported(path: String, detail: String) {
        let error = #expect(throws: ValidationError.self) {
            try Setting("FILE") { _ in Array(path.utf8) }?.fileContents()
        }
        #expect(error?.message.contains(detail) == true)
    }

    @Test func latin1CredentialIsRejected() throws {
        // "crét" in Latin-1.
        let error = #expect(throws: ValidationError.self) {
            _ = try Credential(saved: Array("me:cr".utf8) + [0xE9, 0x74], in: "x")
        }
        #expect(error?.message.contains("save it as UTF-8") == true)
    }

    @Test(arguments: [
        "zk1:2181,zk2:2181/app", "zk1:2181,zk2:2181/app\r\n", " zk1:2181, zk2:2181/app ", "zk1:2181;zk2:2181/app",
        "zk1:2181 zk2:2181/app", "zk1:2181\nzk2:2181\n/app", "zk://zk1:2181,zk2:2181/app",
        "ZooKeeper://zk1:2181,zk2:2181/app", "\u{FEFF}zk1:2181,zk2:2181/app", "\"zk1:2181,zk2:2181/app\"",
        "zk1 zk2/app",
    ])
    func serverListVariantsAreNormalized(text: String) throws {
        #expect(try servers(text) == "zk1:2181,zk2:2181/app")
    }

    @Test(arguments: [
        ("http://zk1:2181", "scheme"), ("zk1:", "port"), ("zk1:99999", "99999"), ("", "empty"), ("/app", "no hosts"),
        ("zk://me:secret@zk1:2181", "--auth-file"), ("zookeeper.connect=zk1:2181", "'='"),
        (#"["zk1:2181","zk2:2181"]"#, "quotes"), ("zk1:2181/app # production", "comment"), ("zk1 # a/b", "comment"),
        (#""zk1:2181/app" "# + "# production", "comment"), ("zk1:2181/app'", "quotes"), ("zk1;password=secret", "';'"),
    ])
    func invalidServerListIsRejected(text: String, reason: String) throws {
        let error = #expect(throws: ValidationError.self) { _ = try servers(text) }
        let message = try #require(error).message
        #expect(message.hasPrefix("ZKLOCK_SERVERS: ") && message.contains(reason), "\(message)")
        #expect(!message.contains("secret"))
    }
}
