import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// The cases of adoption that ``AdoptionHistoryTests`` does not reach.
@Suite(.lightweight) struct AdoptionTests {
    let ensemble = MemoryEnsemble(tickTime: .seconds(30), containerCheckInterval: .seconds(86_400))
    let shop: [ACL] = [.digest(user: "shop", password: "secret")]

    func withLogin(_ body: (ZooKeeperClient) async throws -> Void) async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: "shop", password: "secret")]
        try await ensemble.with(configuration) { try await body($0) }
    }

    func cleanUp() async { for _ in 0..<4 { await ensemble.deleteEmptyContainers() } }

    @Test(arguments: [[ACL.creator], [.readable]]) func adoptionStoresTheCallersDataAndACL(acl: [ACL]) async throws {
        try await withLogin { client in
            try await client.lock("/shop/stock").withLock { _ in }
            #expect(try await client.createIfMissing("/shop", data: [7], acl: acl))
            await cleanUp()
            #expect(try await client.get("/shop").data == [7])
            #expect(try await client.acl(of: "/shop").acl == (acl == [.creator] ? shop : acl))
        }
    }

    @Test func defaultACLDoesNotOpenAPrivateLock() async throws {
        try await withLogin { client in
            let lock = try client.lock("/cart", options: .init(acl: [.creator]))
            for _ in 0..<2 { try await lock.withLock { _ in try await client.setOrCreate("/cart", data: [7]) } }
            #expect(try await client.acl(of: "/cart").acl == shop)
        }
    }

    @Test func znodeThatSetACLHasAdoptedIsNotChangedAgain() async throws {
        try await withLogin { client in
            try await client.lock("/shop/stock").withLock { _ in }
            try await client.setACL([.open, .readable], of: "/shop")
            #expect(try await !client.createIfMissing("/shop", data: [7], acl: [.creator]))
            #expect(try await client.acl(of: "/shop").acl == [.open, .readable])
        }
    }

    @Test(arguments: [5000, 70_000]) func ordinaryZnodeAsLongAsAMarkIsNotAdopted(length: Int) async throws {
        try await withLogin { client in
            try await client.create("/a", data: [UInt8](repeating: 1, count: PathMark.blank.count))
            try await client.create("/a/x")
            try await client.setOrCreate("/a", data: [UInt8](repeating: 2, count: length), acl: [.creator])
            #expect(try await client.children("/a") == ["x"])
            #expect(try await client.acl(of: "/a").acl == [.open])
        }
    }

    @Test func callThatLosesARaceLeavesNoACL() async throws {
        try await withLogin { client in
            for path in (0..<20).map({ "/\($0)" }) {
                try await client.lock(path + "/lock").withLock { _ in }
                async let isPrivate = client.createIfMissing(path, data: [1], acl: [.creator])
                let isOpen = try await client.createIfMissing(path, data: [2])
                #expect(try await isPrivate != isOpen)
                #expect(try await client.acl(of: path).acl == (isOpen ? [.open] : shop))
            }
        }
    }

    @Test func dataGetsItsOwnACLDespiteAConcurrentEnsureExists() async throws {
        let ensemble = InterceptedEnsemble(deletesContainers: false)
        let acl = shop + [.open]
        try await ensemble.with { writer, writes in
            try await ensemble.with { other, otherWrites in
                try await writer.lock("/cart").withLock { _ in }
                for interceptor in [writes, otherWrites] {
                    interceptor.setRule { if case .setACL = $0 { .pause } else { .forward } }
                }
                let container = Task { try await other.ensureExists("/cart", acl: [.open, .readable]) }
                try await waitUntil { !otherWrites.held.isEmpty }
                let creation = Task { try await writer.create("/cart", data: [7], acl: acl) }
                try await waitUntil { !writes.held.isEmpty }
                otherWrites.resume()
                try await container.value
                writes.resume()
                _ = try await creation.value
                #expect(try await writer.acl(of: "/cart").acl == acl)
            }
        }
    }

    @Test(arguments: [false, true]) func aclMayExcludeTheCaller(replacesData: Bool) async throws {
        try await withLogin { client in
            let acl: [ACL] = [.digest(user: "billing", password: "other"), .readable]
            try await client.lock("/shop/stock").withLock { _ in }
            if replacesData {
                try await client.setOrCreate("/shop", data: [7], acl: acl)
            } else {
                try await client.create("/shop", data: [7], acl: acl)
            }
            await cleanUp()
            #expect(try await client.get("/shop").data == [7])
            #expect(try await client.acl(of: "/shop").acl.count == 2)
        }
    }

    @Test(arguments: [false, true]) func setACLKeepsItsZnodeWithAnyPermissions(existsNeedsRead: Bool) async throws {
        let ensemble = MemoryEnsemble(existsNeedsRead: existsNeedsRead)
        try await ensemble.with { client in
            let all = 1...ACL.Permissions.all.rawValue
            try await client.create("/shop")
            for bits in all {
                let lock = try client.lock("/shop/\(bits)/stock")
                try await lock.withLock { _ in
                    let acl = ACL(.init(rawValue: bits), scheme: "world", id: "anyone")
                    try await client.setACL([acl], of: "/shop/\(bits)")
                }
            }
            for _ in 0..<4 { await ensemble.deleteEmptyContainers() }
            #expect(try await Set(client.children("/shop")) == Set(all.map { "\($0)" }))
        }
    }

    @Test func containerWithoutDataCanStillBeKept() async throws {
        try await withLogin { client in
            try await client.lock("/cart").withLock { _ in
                try await client.ensureExists("/cart", acl: [.creator])
                try await client.setOrCreate("/cart", data: [7])
            }
            await cleanUp()
            #expect(try await client.get("/cart").data == [7])
            #expect(try await client.acl(of: "/cart").acl == shop)
        }
    }

    @Test func updateOfACopiedMarkEnds() async throws {
        try await withLogin { client in
            try await client.create("/copy")
            try await client.set("/copy", data: PathMark.blank)
            #expect(try await within(.seconds(60)) { try await client.update("/copy") { _ in [7] } } == [7])
        }
    }

    @Test(arguments: [false, true]) func aclDoesNotStrandAnAnonymousHolder(replacesData: Bool) async throws {
        try await withLogin { client in
            func adopt() async throws {
                if replacesData { return try await client.setOrCreate("/till", data: [7], acl: [.creator]) }
                try await client.ensureExists("/till", mode: .persistent, acl: [.creator])
            }
            try await ensemble.with(MemoryEnsemble.testConfiguration) { anonymous in
                let lease = try await anonymous.lock("/till").acquire()
                let error = await #expect(throws: ZooKeeperError.self) { try await adopt() }
                #expect(error?.code == .notEmpty && error?.detail.contains("setACL") == true)
                await lease.release()
                #expect(try await client.children("/till") == [])
            }
            try await adopt()
            #expect(try await client.acl(of: "/till").acl == shop)
        }
    }

    @Test func onlyOneOfSeveralCreatesAdoptsAZnode() async throws {
        try await withLogin { client in
            try await client.lock("/shop/stock").withLock { _ in }
            let winners = try await withThrowingTaskGroup(of: [UInt8].self) { group in
                for byte in 0..<UInt8(20) {
                    group.addTask { try await client.createIfMissing("/shop", data: [byte]) ? [byte] : [] }
                }
                return try await group.reduce(into: []) { $0 += $1 }
            }
            #expect(try await client.get("/shop").data == winners)
        }
    }

    @Test(arguments: [false, true]) func atMostOneCreateAdoptsAContainerWithoutData(isAdmin: Bool) async throws {
        try await withLogin { client in
            let acl = [
                ACL.digest(isAdmin ? .all : [.read, .write, .create, .delete], user: "shop", password: "secret")
            ]
            try await client.lock("/cart", options: .init(acl: acl)).withLock { _ in }
            let winners = try await withThrowingTaskGroup(of: Bool.self) { group in
                for _ in 0..<20 {
                    group.addTask { try await client.createIfMissing("/cart", mode: .container, acl: acl) }
                }
                return try await group.reduce(0) { $0 + ($1 ? 1 : 0) }
            }
            #expect(winners == (isAdmin ? 1 : 0))
        }
    }

    @Test(arguments: [false, true]) func semaphoreKeepsItsPermitsAndAnApplicationsACL(isCreatedFirst: Bool) async throws
    {
        try await withLogin { client in
            if isCreatedFirst { try await client.ensureExists("/exports", mode: .persistent) }
            try await client.semaphore("/exports", permits: 2).withPermits { _ in }
            try await client.ensureExists("/exports", mode: .persistent, acl: [.creator])
            await cleanUp()
            #expect(try await client.acl(of: "/exports").acl == (isCreatedFirst ? [.open] : shop))
            await #expect(throws: LockError.self) {
                try await client.semaphore("/exports", permits: 3).withPermits { _ in }
            }
        }
    }

    @Test func createThatCannotHaveItsEffectSaysWhatToDo() async throws {
        try await withLogin { client in
            try await client.semaphore("/shop/exports", permits: 2).withPermits { _ in }
            var transaction = Transaction()
            try transaction.create("/shop", acl: [.creator])
            let errors = [
                await #expect(throws: ZooKeeperError.self) {
                    try await client.createIfMissing("/shop", mode: .ephemeral)
                },
                await #expect(throws: ZooKeeperError.self) {
                    try await client.createIfMissing("/shop/exports", data: [7])
                },
                await #expect(throws: ZooKeeperError.self) { try await client.commit(transaction) },
            ]
            for error in errors { #expect(error?.detail.contains("lock") == true, "\(error as Any)") }
            await cleanUp()
            #expect(try await client.exists("/shop") == nil)
        }
    }

    @Test func transactionCreatesAndDeletesManyZnodesThatLocksHaveUsed() async throws {
        try await withLogin { client in
            let paths = (0..<100).map { "/carts/\($0)" }
            try await client.multiLock(paths).withLocks { _ in }
            var creation = Transaction()
            var deletion = Transaction()
            for path in paths {
                try creation.create(path, data: [7])
                try deletion.delete(path)
            }
            try await client.commit(creation)
            await cleanUp()
            #expect(try await client.children("/carts").count == paths.count)

            var failing = deletion
            try failing.check("/missing")
            let error = await #expect(throws: ZooKeeperError.self) { try await client.commit(failing) }
            #expect(error?.failedOperation == paths.count && error?.path?.string == "/missing")
            try await client.commit(deletion)
            #expect(try await client.children("/carts") == [])
        }
    }

    @Test func deleteLeavesTheKeeperOfAZnodeWithOtherChildren() async throws {
        try await withLogin { client in
            try await client.lock("/cart").withLock { _ in
                try await client.set("/cart", data: [7])
                let error = await #expect(throws: ZooKeeperError.self) { try await client.delete("/cart") }
                #expect(error?.code == .notEmpty && error?.failedOperation == nil)
            }
            await cleanUp()
            #expect(try await client.get("/cart").data == [7])
        }
    }

    @Test func cancelledSetStillKeepsItsZnode() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            try await client.lock("/shop/stock").withLock { _ in }
            interceptor.setRule { _ in .pause }
            let write = Task { try await client.set("/shop", data: [7]) }
            try await waitUntil { interceptor.held.contains(where: \.changesZnodes) }
            write.cancel()
            _ = await write.result
            interceptor.resume()
            try await waitUntil { try await client.hasKeeper(NodePath("/shop")) }
        }
    }

    enum Change: CaseIterable { case permits, stripes, permitsOfADeletedPath }

    @Test(arguments: Change.allCases) func changeOutlastsAStaleListOfContainers(change: Change) async throws {
        try await withLogin { client in
            if change == .stripes {
                try await client.stripedLock("/limit", stripes: 7).withLock("a") { _ in }
                await ensemble.deleteEmptyContainers()
            } else {
                try await client.semaphore("/limit", permits: 7).withPermits { _ in }
            }
            try await ensemble.deleteEmptyContainers {
                if change == .permitsOfADeletedPath { try await client.delete("/limit") }
                if change == .stripes { return try await client.changeStripes(of: "/limit", to: 2) }
                try await client.changePermits(of: "/limit", to: 2)
            }
            #expect(try await client.exists("/limit") != nil)
            try await client.delete("/limit")
        }
    }

    @Test func staleListDeletesAPersistentZnodeWithoutAKeeper() async throws {
        try await withLogin { client in
            try await client.lock("/lock").withLock { _ in }
            try await ensemble.deleteEmptyContainers {
                try await client.delete("/lock")
                try await client.create("/lock")
            }
            #expect(try await client.exists("/lock") == nil)
        }
    }

    @Test func anchorOfARetiredLoginCanBeFoundAndDeleted() async throws {
        try await withLogin { client in
            try await client.lock("/private", options: .init(acl: [.creator])).withLock { _ in }
            var anchors: [String] = []
            for anchor in (0..<1024).map({ "/zookeeper/%acl-\($0)" }) {
                if (try? await client.acl(of: anchor).acl) == shop { anchors.append(anchor) }
            }
            #expect(anchors.count == 1)
            for anchor in anchors { try await client.delete(anchor) }
            for path in ["/zookeeper", "/zookeeper/quota", "/zookeeper/%acl-", "/zookeeper/%acl-1/a"] {
                #expect(throws: ZooKeeperError.self) { try NodePath(path) }
            }
        }
    }
}
