import Testing
import ZooKeeperTestKit

@Suite struct EnsembleConfigurationTests {
    /// If the third member joins just as the other two finish their election, one of those can lead without followers, or
    /// follow a follower through a proxy. It then waits for `initLimit` ticks.
    @Test(arguments: [1, 500, 1_000, 2_000, 3_000, 4_000, 6_000, 7_500, 20_000, 30_000])
    func defaultInitLimitLeavesTimeForASecondElection(tickMilliseconds: Int) throws {
        var configuration = TestEnsemble.Configuration()
        configuration.tickTime = .milliseconds(tickMilliseconds)
        try configuration.validate(size: 3)
        #expect(configuration.tickTime * configuration.initLimit <= configuration.member.startTimeout / 2)
    }

    @Test func explicitInitLimitDoesNotDependOnTheTick() {
        var configuration = TestEnsemble.Configuration()
        configuration.initLimit = 20
        configuration.tickTime = .seconds(6)
        #expect(configuration.initLimit == 20)
    }

    @Test(arguments: [Duration.zero, .seconds(-1), .seconds(Int64.max)])
    func invalidTickIsRejectedByName(tick: Duration) {
        var configuration = TestEnsemble.Configuration()
        configuration.tickTime = tick
        let error = #expect(throws: TestKitError.self) { try configuration.validate(size: 3) }
        #expect(error?.message.hasPrefix("tickTime is") == true)
    }
}
