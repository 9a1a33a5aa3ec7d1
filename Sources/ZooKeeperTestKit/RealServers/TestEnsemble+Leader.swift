#if Tools && canImport(Glibc)
import ZooKeeper

extension TestEnsemble {
    /// Waits until exactly one member is the leader and forms a quorum with its followers, and returns that member.
    ///
    /// Members take a moment to detect a fault, so a call made right after one may still return the previous leader. It
    /// never returns a member that has been killed or is paused.
    ///
    /// - Parameter timeout: How long to wait.
    /// - Throws: `noLeader` if there is no leader within `timeout`, or `CancellationError`.
    public func leader(timeout: Duration = .seconds(30)) async throws -> TestServer {
        try await quorum(timeout: timeout).leader
    }

    /// Waits until there is a leader and returns its followers, ordered by member number.
    ///
    /// - Parameter timeout: How long to wait.
    /// - Throws: The same errors as ``leader(timeout:)``.
    public func followers(timeout: Duration = .seconds(30)) async throws -> [TestServer] {
        try await quorum(timeout: timeout).followers
    }

    private func quorum(timeout: Duration) async throws -> (leader: TestServer, followers: [TestServer]) {
        let deadline = ContinuousClock.now + timeout
        while true {
            let modes = await modes()
            try Task.checkCancellation()
            let leaders = modes.filter { $0.mode == "leader" }.map(\.member)
            let followers = modes.filter { $0.mode == "follower" }.map(\.member)
            // A leader that was paused takes a moment to notice that it was replaced, so two may report as leader.
            if let leader = leaders.first, leaders.count == 1, 1 + followers.count > members.count / 2 {
                return (leader, followers)
            }
            guard ContinuousClock.now < deadline else {
                let found = modes.map { "\($0.member.connectString) \($0.mode ?? "not serving")" }
                throw TestKitError(
                    .noLeader,
                    "No leader with a quorum was found within \(timeout): " + found.joined(separator: ", ") + ".",
                    logTail: members.first?.logTail
                )
            }
            // There is no notification when a leader is elected, so poll.
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Returns the mode that each member reports, ordered by member number.
    private func modes() async -> [(member: TestServer, mode: String?)] {
        await members.concurrentMap { (member: $0, mode: await $0.mode()) }
    }
}
#endif
