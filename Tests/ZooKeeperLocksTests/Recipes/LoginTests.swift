import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// A login that a template or an environment file has mangled must not become another identity.
@Suite(.lightweight) struct LoginTests {
    private let ensemble = MemoryEnsemble()

    @Test(arguments: [
        ("", "", "is empty"), ("shop", "", "is empty"), ("", "secret", "is empty"),
        (#""shop""#, #""secret""#, "quote"), ("'shop'", "secret", "quote"), ("\"shop\"\r", "secret", "quote"),
        (#""shop"#, #"secret""#, "quote"), ("shop", "\r", "is empty"), (" ", "secret", "is empty"),
        ("shop", #""""#, "is empty"),
    ])
    func mangledLoginIsRejected(user: String, password: String, cause: String) async throws {
        let credential = Credential.digest(user: user, password: password)
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [credential]
        let atStart = await #expect(throws: ZooKeeperError.self) { try await ensemble.connect(configuration).close() }
        try await ensemble.with(MemoryEnsemble.testConfiguration) { client in
            let later = await #expect(throws: ZooKeeperError.self) { try await client.authenticate(credential) }
            for error in [atStart, later] {
                #expect(error?.code == .invalidArgument && error?.detail.contains(cause) == true, "\(error as Any)")
                #expect(error?.detail.contains("secret") != true)
            }
            await #expect(throws: ZooKeeperError.self) { try await client.create("/a", acl: [.creator]) }
        }
    }

    @Test func saslUserInQuotesIsRejected() {
        var configuration = ZooKeeperClient.Configuration(servers: "zk1")
        configuration.sasl = .digestMD5(user: #""shop""#, password: "secret")
        let error = #expect(throws: ZooKeeperError.self) { try configuration.validate() }
        #expect(error?.detail.contains("quote") == true)
    }

    @Test(arguments: [("shop", "a:"), ("o'brien", "it's"), ("james'", "secret "), ("shop", "'secret'")])
    func unusualLoginKeepsItsIdentity(user: String, password: String) async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: user, password: password)]
        try await ensemble.with(configuration) { client in
            try await client.create("/a", acl: [.creator])
            #expect(try await client.acl(of: "/a").acl == [.digest(user: user, password: password)])
        }
    }

    @Test(arguments: [#""hunter2""#, "'hunter2'", "'hunter2'\r", " hunter2", "hunter2", "hunter2'"], [false, true])
    func passwordInQuotesOrSpacesIsLoggedOnceAndNotShown(password: String, isAddedLater: Bool) async throws {
        let credential = Credential.digest(user: "shop", password: password)
        let lines = Recorder<String>()
        var configuration = MemoryEnsemble.testConfiguration.logging(to: lines)
        if !isAddedLater { configuration.credentials = [credential] }
        try await ensemble.with(configuration) { client in
            try await client.authenticate(credential)
            try await ensemble.expireSession(of: client)
            try await client.authenticate(credential)
        }
        await flushLog()
        let warnings = lines.all.count { $0.hasPrefix("warning") && $0.contains("password") }
        #expect(warnings == (password.hasPrefix("h") ? 0 : 1), "\(lines.all)")
        #expect(!lines.all.contains { $0.contains("hunter2") })
    }
}
