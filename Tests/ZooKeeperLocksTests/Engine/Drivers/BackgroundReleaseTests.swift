import TestSupport
import Testing

@testable import ZooKeeper
@testable import ZooKeeperLocks

@Suite(.lightweight) struct BackgroundReleaseTests {
    /// Whether a release is recorded depends on the holder's sequence number, so the test tries several.
    @Test(arguments: [false, true]) func tryFollowsAReleaseWhoseRecordIsStale(isMultiLock: Bool) async throws {
        let ensemble = InterceptedEnsemble()
        try await ensemble.with { other, _ in
            try await ensemble.with { client, requests in
                let (options, plain) = (DistributedLock.Options(release: .background), try client.lock("/a"))
                let lock: any Lockable<Lease> =
                    try isMultiLock ? client.multiLock(["/a"], options: options) : client.lock("/a", options: options)
                for _ in 0..<4 {
                    let first = try await other.lock("/a").acquire()
                    let call = Task { try await lock.acquireLease(timeout: nil) }
                    try await waitForChildren(of: first.path, client, count: 2)
                    await first.release()
                    let lease = try await call.value
                    requests.setRule { _ in .pause }
                    try await other.set("/a", data: ParentData.empty)
                    await lease.release()
                    let attempt = Task { try await plain.withLockIfAvailable { _ in true } }
                    try await waitUntil { requests.held.contains { $0.operation == "children" } }
                    requests.resume()
                    #expect(try await attempt.value == true)
                }
            }
        }
    }
}
