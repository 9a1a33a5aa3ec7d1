import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperMutex

@testable import ZooKeeper

/// Adoption by a client that lacks some permissions on the znode.
extension AdoptionTests {
    @Test(arguments: [CreateMode.persistent, .container], [false, true])
    func ensureExistsNeedsOnlyThePermissionsOfTheLock(mode: CreateMode, passesACL: Bool) async throws {
        try await withLogin { client in
            let acl: [ACL] = [.digest([.read, .create, .delete], user: "shop", password: "secret")]
            try await client.lock("/cart", options: .init(acl: acl)).withLock { _ in }
            // Neither data nor another ACL can be stored, however often that is tried.
            for _ in 0..<2 {
                let ofData = await #expect(throws: ZooKeeperError.self) {
                    try await client.create("/cart", data: [7], mode: mode)
                }
                let ofACL = await #expect(throws: ZooKeeperError.self) {
                    try await client.ensureExists("/cart", mode: mode, acl: shop)
                }
                #expect(ofData?.code == .notAuthorized && ofACL?.code == .notAuthorized)
            }
            try await client.ensureExists("/cart", mode: mode, acl: passesACL ? acl : [.open])
            await cleanUp()
            #expect(try await (client.exists("/cart") != nil) == (mode == .persistent))
        }
    }

    /// The servers show the hashes of passwords only to a client with the `admin` permission.
    @Test func ensureExistsRecognizesAnACLWhoseHashItCanSee() async throws {
        try await withLogin { client in
            let permissions: ACL.Permissions = [.read, .create, .delete, .admin]
            let acl: [ACL] = [.digest(permissions, user: "shop", password: "secret")]
            let otherACL: [ACL] = [.digest(permissions, user: "shop", password: "other")]
            try await client.lock("/cart", options: .init(acl: acl)).withLock { _ in }
            let error = await #expect(throws: ZooKeeperError.self) {
                try await client.ensureExists("/cart", mode: .persistent, acl: otherACL)
            }
            #expect(error?.code == .notAuthorized)
            try await client.ensureExists("/cart", mode: .persistent, acl: acl)
            await cleanUp()
            #expect(try await client.acl(of: "/cart").acl == acl)
        }
    }

    @Test func deleteThatMayNotDeleteTheKeeperNamesThePermission() async throws {
        try await withLogin { client in
            try await client.lock("/cart").withLock { _ in }
            try await client.setACL([ACL([.read, .admin], scheme: "world", id: "anyone")], of: "/cart")
            let error = await #expect(throws: ZooKeeperError.self) { try await client.delete("/cart") }
            #expect(error?.code == .notEmpty && error?.detail.contains("'delete'") == true)
            try await client.setACL([.open], of: "/cart")
            try await client.delete("/cart")
        }
    }

    @Test func onlyAnotherACLNeedsTheAdminPermission() async throws {
        try await withLogin { client in
            let acl = [ACL.digest([.create, .delete, .read, .write], user: "shop", password: "secret")]
            try await client.lock("/till", options: .init(acl: acl)).withLock { _ in }
            for _ in 0..<2 {
                await #expect(throws: ZooKeeperError.self) {
                    try await client.ensureExists("/till", mode: .persistent, acl: acl + [.readable])
                }
            }
            try await client.ensureExists("/till", mode: .persistent, acl: acl)
            await cleanUp()
            #expect(try await client.exists("/till") != nil)
        }
    }

    @Test func transactionThatMayNotAdoptAZnodeReportsThatItExists() async throws {
        try await withLogin { client in
            let acl: [ACL] = [.digest([.read, .create, .delete], user: "shop", password: "secret")]
            try await client.lock("/cart", options: .init(acl: acl)).withLock { _ in }
            var transaction = Transaction()
            transaction.check(.root)
            try transaction.create("/cart")
            let error = await #expect(throws: ZooKeeperError.self) { try await client.commit(transaction) }
            #expect(error?.code == .nodeExists && error?.failedOperation == 1)
            #expect(error?.detail.contains("'write'") == true)
        }
    }

    @Test(arguments: [CreateMode.persistent, .container])
    func createWithoutWriteAllowsForADeletionBeforeEachStep(mode: CreateMode) async throws {
        let acl = [ACL([.read, .create, .delete], scheme: "world", id: "anyone")]
        let ensemble = InterceptedEnsemble(deletesContainers: false)
        try await ensemble.with { other, _ in
            try await ensemble.with { client, interceptor in
                for step in 1... {
                    let path = "/cart-\(step)"
                    try await other.lock(path, options: .init(acl: acl)).withLock { _ in }
                    let count = Locked(0)
                    interceptor.setRule { _ in
                        count.withLock { exchange(&$0, with: $0 + 1) } == step ? .pause : .forward
                    }
                    let hasEnded = Promise<Void>()
                    let call = Task {
                        defer { hasEnded.resolve(()) }
                        try await client.create(path, mode: mode, acl: acl)
                    }
                    try await waitUntil { !interceptor.held.isEmpty || hasEnded.current != nil }
                    guard !interceptor.held.isEmpty else {
                        interceptor.resume()
                        #expect(step > 5)
                        return
                    }
                    try await other.delete(path)
                    interceptor.resume()
                    await #expect(throws: Never.self, "step \(step)") { try await call.value }
                    #expect(try await other.exists(path) != nil, "step \(step)")
                }
            }
        }
    }
}
