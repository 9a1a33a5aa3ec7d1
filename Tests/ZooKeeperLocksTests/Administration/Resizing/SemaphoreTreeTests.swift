import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct SemaphoreTreeTests {
    private func change(_ path: String, to permits: Int, from previous: Int, _ client: ZooKeeperClient) async throws {
        let tree = try SemaphoreTree(NodePath(path), client: client)
        _ = try await tree.recordChange(to: permits, replacing: [previous], in: tree.search())
    }

    @Test(arguments: [3, 9]) func missingSemaphoreFollowsTheLatestChangeAboveIt(permits: Int) async throws {
        try await MemoryEnsemble().with { client in
            func created(_ name: String, replacing previous: Int = 7) async throws -> Int? {
                try await client.semaphore("/t/eu/\(name)", permits: permits, replacing: previous).withPermits {
                    try await client.queue(of: $0.path).permits
                }
            }
            var counts = [try await created("before")]
            try await change("/t", to: permits, from: 7, client)
            counts += try await [created("changed"), created("other", replacing: 20)]
            try await change("/t/eu", to: 7, from: permits, client)
            try await change("/t", to: 10, from: 20, client)
            counts.append(try await created("restored"))
            try await change("/t", to: permits, from: 7, client)
            counts += try await [created("all"), created("before")]
            #expect(counts == [7, permits, 20, 7, permits, 7])
        }
    }

    @Test(arguments: ["/t", "/t/eu"]) func changeOfOneLimitKeepsTheChangeOfAnother(parent: String) async throws {
        try await MemoryEnsemble().with { client in
            for (path, permits, previous) in [("/t", 3, 7), (parent, 7, 20)] {
                try await change(path, to: permits, from: previous, client)
            }
            for (permits, previous) in [(3, 7), (7, 20)] {
                let stored = try await client.semaphore("/t/eu/\(permits)", permits: permits, replacing: previous)
                    .withPermits { try await client.queue(of: $0.path).permits }
                #expect(stored == permits)
            }
        }
    }

    @Test func interruptedChangeCanBeReversedFurtherDown() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            // With several paths, the result does not depend on their hash values.
            for root in (1...10).map({ "/t\($0)" }) {
                try await change("\(root)/eu", to: 10, from: 20, client)
                interceptor.setRule { if case .set = $0 { .reject(.notAuthorized) } else { .forward } }
                await expect(.notAuthorized) { try await change(root, to: 3, from: 7, client) }
                interceptor.resume()
                try await change("\(root)/eu", to: 7, from: 3, client)
                #expect(try await PermitChanges.inherited(by: NodePath("\(root)/eu/a"), client).replaced[7] != 3)
            }
        }
    }

    @Test func idleSemaphoreRecreatesItsDeletedPathWithTheNewLimit() async throws {
        try await MemoryEnsemble().with { client in
            let semaphore = try client.semaphore("/t/a", permits: 3, replacing: 7)
            try await semaphore.withPermits { _ in }
            try await change("/t", to: 3, from: 7, client)
            try await client.changePermits(of: "/t/a", to: 3)
            try await client.delete("/t/a")
            #expect(try await semaphore.withPermits { try await client.queue(of: $0.path).permits } == 3)
        }
    }

    @Test func raisedSemaphoreEntersAnExistingPathWithoutReadingFirst() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            try await client.changePermits(of: "/t/a", to: 3)
            let requests = Recorder<Request>()
            interceptor.setRule { request in
                if request.entryCount > 0 || request.path?.string.hasPrefix("/t") == true { requests.append(request) }
                return .forward
            }
            try await client.semaphore("/t/a", permits: 7, replacing: 3).withPermits { _ in }
            #expect(requests.all.first?.entryCount == 1 && !requests.all.contains { $0.path?.name == "%permits" })
        }
    }

    @Test func emptyPathFollowsTheChangeAboveIt() async throws {
        try await MemoryEnsemble().with { client in
            try await client.ensureExists("/t/a", mode: .persistent)
            try await change("/t", to: 7, from: 3, client)
            let semaphore = try client.semaphore("/t/a", permits: 7, replacing: 3)
            #expect(try await semaphore.withPermits { try await client.queue(of: $0.path).permits } == 7)
        }
    }

    @Test func unknownRecordIsIgnoredAndKept() async throws {
        try await MemoryEnsemble().with { client in
            let text = #"{"format":1,"replaced":{"7":3}}"#
            #expect(PermitChanges(Array(text.utf8))?.replaced == [7: 3])
            try await client.createIfMissing("/t/%permits", data: Array(text.replacing(":1,", with: ":2,").utf8))
            #expect(try await PermitChanges.inherited(by: NodePath("/t/a"), client).replaced.isEmpty)
            await expect(.invalidArgument) {
                try await change("/t", to: 3, from: 7, client)
            }
        }
    }

    @Test func semaphoreThatWasDeletedOrChangedAfterTheSearchIsLeftAlone() async throws {
        try await MemoryEnsemble().with { client in
            try await client.changePermits(of: "/other", to: 20)
            for path in ["/missing", "/other"] {
                #expect(try await client.resizeSemaphore(path, to: 3, from: 7, timeout: nil) == .unchanged)
            }
            #expect(try await SemaphoreTree(.root, client: client).search().semaphores.map(\.permits) == [20])
        }
    }

    @Test func rootsRecordThatIsDeletedAfterTheSearchGetsTheRootsACL() async throws {
        var configuration = MemoryEnsemble.testConfiguration
        configuration.credentials = [.digest(user: "ann", password: "secret")]
        try await MemoryEnsemble().with(configuration) { client in
            try await client.create("/t", acl: [.creator])
            try await change("/t", to: 3, from: 7, client)
            let tree = try SemaphoreTree(NodePath("/t"), client: client)
            let contents = try await tree.search()
            let record = "/t/\(PermitChanges.nodeName)"
            try await client.delete(record)
            _ = try await tree.recordChange(to: 2, replacing: [3], in: contents)
            #expect(try await client.acl(of: record).acl == [.digest(user: "ann", password: "secret")])
        }
    }

    @Test func subtreeThatIsDeletedAfterTheSearchIsNotRecreated() async throws {
        try await MemoryEnsemble().with { client in
            try await change("/t/eu", to: 3, from: 7, client)
            let tree = try SemaphoreTree(NodePath("/t"), client: client)
            let contents = try await tree.search()
            try await client.delete("/t/eu/\(PermitChanges.nodeName)")
            try await client.delete("/t/eu")
            _ = try await tree.recordChange(to: 2, replacing: [3], in: contents)
            #expect(try await client.children("/t") == [PermitChanges.nodeName])
            let stored = try await client.semaphore("/t/eu/a", permits: 2, replacing: 3)
                .withPermits { try await client.queue(of: $0.path).permits }
            #expect(stored == 2)
        }
    }
}
