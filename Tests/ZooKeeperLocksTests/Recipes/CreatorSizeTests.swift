import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// The leader replaces each `ACL.creator` with the client's identities, so it can log more than the client has sent.
@Suite(.lightweight) struct CreatorSizeTests {
    private static let logins: [Credential] = ["previous", "current", "next"].map {
        .digest(user: "customer-importer-\($0)", password: "secret")
    }

    private func withClient(_ credentials: [Credential], _ body: (ZooKeeperClient) async throws -> Void) async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = credentials
        try await MemoryEnsemble().with(configuration) { try await body($0) }
    }

    private func creation(of count: Int) throws -> Transaction {
        var transaction = Transaction()
        for number in 0..<count { try transaction.create("/\(number)", acl: [.creator]) }
        return transaction
    }

    @Test(arguments: [false, true]) func transactionThatNoServerCouldReadIsRejected(logsInLater: Bool) async throws {
        try await withClient(logsInLater ? [] : Self.logins) { client in
            for login in Self.logins where logsInLater { try await client.authenticate(login) }
            let error = await #expect(throws: ZooKeeperError.self) { try await client.commit(creation(of: 9000)) }
            #expect(error?.code == .dataTooLarge && error?.detail.contains("ACL.creator") == true, "\(error as Any)")
            #expect(try await client.exists("/0") == nil)
            #expect(try await client.commit(creation(of: 1000)).count == 1000)
        }
    }

    @Test func everyIdentityCountsOnce() {
        var size = CreatorSize(tls: TLS(certificateFile: "client.p12"), sasl: .digestMD5(user: "é", password: "x"))
        for _ in 0..<2 { size.add(.digest(user: "shop", password: "secret")) }
        size.add(Credential(scheme: "token", data: [UInt8](repeating: 1, count: 2000)))
        let entries = [16 + 1024, 16 + 6, 18 + 5 + 88, 17 + 2000]
        #expect(size.bytes == entries.reduce(0, +))
    }

    @Test func singleWriteAndRecipeCountTheIdentitiesToo() async throws {
        try await withClient([.digest(user: String(repeating: "u", count: 60_000), password: "secret")]) { client in
            let acl = (0..<40).map { ACL(.all, scheme: "auth", id: "\($0)") }
            let lock = try client.multiLock((0..<20).map { "/locks/\($0)" }, options: .init(acl: [.creator]))
            let errors = [
                await #expect(throws: (any Error).self) { try await client.create("/a", acl: acl) },
                await #expect(throws: (any Error).self) { try await client.setACL(acl, of: "/") },
                await #expect(throws: (any Error).self) { try await lock.withLocks { _ in } },
            ]
            for error in errors { #expect("\(error as Any)".contains("ACL.creator"), "\(error as Any)") }
        }
    }
}
