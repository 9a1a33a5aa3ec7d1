import Testing

@testable import zklock

@Suite struct DoctorTests {
    @Test func connectStringIsSplitIntoServers() {
        #expect(
            ServerProbe.servers(in: "zk1:2181, zk2:2182,[::1]:2183/app").map(\.name) == [
                "zk1:2181", "zk2:2182", "[::1]:2183",
            ])
    }

    @Test(arguments: ["[2001:db8::1]:2181", "192.0.2.1:2181"]) func silentAddressIsNamedInAWarning(address: String)
        throws
    {
        let text = try #require(AddressCheck.finding(server: "zk1:2181", silent: [address])).text
        #expect(text.hasPrefix("hmm  zk1:2181 is reachable, but not at \(address)"))
        #expect(text.contains("IPv6") == address.hasPrefix("["))
        #expect(AddressCheck.finding(server: "zk1:2181", silent: []) == nil)
    }

    @Test func fourLetterResponseIsParsed() {
        let response = ServerResponse(
            "Zookeeper version: 3.9.3-c26634f34490bb0ea7a09cc51e05ede3b4e320ee, built on 2024\nMode: follower\nmaxClientCnxns=60\n"
        )
        #expect(response["Mode"] == "follower")
        #expect(response["maxClientCnxns"] == "60")
        #expect(response["Nothing"] == nil)
        #expect(response.version == [3, 9, 3])
    }

    @Test(
        arguments: [
            ([3, 8, 0], true), ([3, 8, 4], true), ([3, 8, 5], false), ([3, 9, 1], true), ([3, 9, 2], false),
            ([3, 9, 3], true), ([3, 9, 4], false),
            ([3, 10, 0], false), ([3, 6, 3], true),
        ] as [([Int], Bool)])
    func versionsThatMayLoseTransactionsAreDetected(version: [Int], isOld: Bool) {
        #expect(ServerResponse.mayLoseTransactions(version) == isOld)
    }

    @Test func versionsWithTheSnapshotReplayBugAreDetected() {
        let versions = [
            [3, 7, 2], [3, 8, 4], [3, 8, 5], [3, 8, 6], [3, 9, 0], [3, 9, 3], [3, 9, 4], [3, 10, 0],
        ]
        #expect(versions.filter(ServerResponse.mayHideChildren) == [[3, 8, 5], [3, 8, 6], [3, 9, 4], [3, 10, 0]])
    }

    @Test func versionsThatLetClientsDeleteWithoutPermissionAreDetected() {
        let versions = [[3, 7, 2], [3, 8, 6], [3, 8, 7], [3, 9, 5], [3, 9, 6], [3, 9, 10], [3, 10, 0]]
        #expect(versions.filter(ServerResponse.mayDeleteWithoutPermission) == [[3, 7, 2], [3, 8, 6], [3, 9, 5]])
    }

    @Test func versionsThatLetClientsTakeAnotherIdentityAreDetected() {
        let versions = [[3, 7, 2], [3, 8, 7], [3, 8, 8], [3, 9, 6], [3, 9, 7], [3, 9, 10], [3, 10, 0]]
        #expect(versions.filter(ServerResponse.mayAllowImpersonation) == [[3, 7, 2], [3, 8, 7], [3, 9, 6]])
    }

    @Test func childCountAtContainerRemovalRateGetsAdvice() {
        #expect(DoctorCommand.adviceOnPaths(count: 9_999) == nil)
        #expect(DoctorCommand.adviceOnPaths(count: 10_000)?.contains("StripedLock") == true)
    }

    @Test func newerReleaseLinesCountAsUnsupported() {
        #expect(ServerResponse.isSupported([3, 5, 3]) && ServerResponse.isSupported([3, 10, 1]))
        #expect(!ServerResponse.isSupported([3, 11, 0]) && !ServerResponse.isSupported([4, 0]))
    }

    @Test func recommendedTimeoutScalesWithWriteLatency() {
        #expect(TimeoutCheck.recommended(worstWrite: .milliseconds(2)) == .seconds(10))
        #expect(TimeoutCheck.recommended(worstWrite: .milliseconds(500)) == .seconds(25))
        #expect(TimeoutCheck.recommended(worstWrite: .seconds(100)) == .seconds(600))
    }
}
