import Testing

@testable import ZooKeeper

/// Validation of the client configuration.
@Suite struct ConfigurationTests {
    private func validationError(_ change: (inout ZooKeeperClient.Configuration) -> Void) -> ZooKeeperError? {
        var configuration = ZooKeeperClient.Configuration(servers: "h:2181")
        change(&configuration)
        do throws(ZooKeeperError) {
            try configuration.validate()
            return nil
        } catch {
            return error
        }
    }

    @Test func sessionTimeoutMustBeBetweenOneSecondAndTenMinutes() {
        for timeout in [Duration.seconds(1), .seconds(600)] {
            #expect(validationError { $0.sessionTimeout = timeout } == nil)
        }
        for timeout in [Duration.milliseconds(999), .milliseconds(600_001)] {
            #expect(validationError { $0.sessionTimeout = timeout }?.code == .invalidTimeout)
        }
    }

    @Test(arguments: [0, -1, Int.max]) func outOfRangeEphemeralLimitIsRejected(limit: Int) {
        #expect(validationError { $0.maximumEphemeralBytes = limit }?.code == .invalidArgument)
    }

    @Test(arguments: [0, 0.001, 0.05]) func validClockDriftIsPassedToLeaseSettings(drift: Double) {
        #expect(validationError { $0.clockDrift = drift } == nil)
        var configuration = ZooKeeperClient.Configuration(servers: "h:2181")
        configuration.clockDrift = drift
        #expect(configuration.leaseSettings.clock.drift == drift)
    }

    /// A lease that outlives its session would be worse than no lease at all.
    @Test(arguments: [-0.001, 0.051, 1, .infinity, .nan]) func outOfRangeClockDriftIsRejected(drift: Double) {
        let error = validationError { $0.clockDrift = drift }
        #expect(error?.code == .invalidTimeout)
        #expect(error?.detail == "the clock drift must be between 0 and 0.05, but is \(drift)", "\(error as Any)")
    }

    /// The servers raise a timeout of less than two ticks.
    @Test(arguments: [4, 6, 7]) func sessionTimeoutOfFewTicksIsAccepted(tick: Int) throws {
        try ZooKeeperClient.Configuration(servers: "zk1:2181", tickTime: .seconds(tick)).validate()
    }
}
