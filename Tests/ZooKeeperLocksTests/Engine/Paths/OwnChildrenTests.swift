import TestSupport
import Testing
import ZooKeeper
import ZooKeeperTestKit

@testable import ZooKeeperLocks

/// Neither a renewal nor a change of permits takes one of this package's own znodes for an application's.
@Suite(.lightweight) struct OwnChildrenTests {
    private let path = NodePath(unchecked: "/r")

    @Test func changeOfPermitsWaitsForAPin() async throws {
        try await InterceptedEnsemble().with { client, interceptor in
            let lease = try await client.semaphore(path, permits: 2).acquire()
            let pin = try path.appending(ChildName.pinPrefix + RandomUUID.next())
            try await client.create(pin, mode: .ephemeral)
            await lease.release()
            let attempts = Counter()
            interceptor.setRule { [path] request in
                if case .getACL(path) = request { attempts.add() }
                return .forward
            }
            let hasEnded = Promise<Void>()
            let change = Task {
                defer { hasEnded.resolve(()) }
                try await client.changePermits(of: path, to: 3)
            }
            try await waitUntil { attempts.value > 2 || hasEnded.current != nil }
            try await client.delete(pin)
            try await change.value
            #expect(ParentData(try await client.get(path).data).permits == 3)
        }
    }

    @Test func renewalCopiesTheRecordOfPermitChanges() throws {
        let listing = RenewalListing([PermitChanges.nodeName], at: path)
        #expect(listing.foreignChild == nil)
        #expect(listing.copiedNodes == [path, try path.appending(PermitChanges.nodeName)])
    }
}
