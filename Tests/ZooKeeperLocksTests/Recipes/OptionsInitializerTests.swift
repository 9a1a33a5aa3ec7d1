import Testing
import ZooKeeper
import ZooKeeperLocks

@Suite struct OptionsInitializerTests {
    @Test func argumentsSetTheirPropertiesAndOthersKeepTheirDefaults() {
        let lock = DistributedLock.Options(label: "a", naming: .kazoo, release: .background)
        #expect(lock.label == "a" && lock.naming == .kazoo && lock.release == .background)
        #expect(lock.acl == [.open] && lock.fairness == .strict && !lock.waitsForConfirmedLease)
        let election = LeaderElection.Options(data: [1])
        #expect(election.data == [1] && election.waitsForConfirmedLease)
        let once = RunOnce.Options(timeToLive: .seconds(5))
        #expect(once.timeToLive == .seconds(5) && once.failure == .retry)
        let claim = BatchClaim.Options(payload: [2])
        #expect(claim.payload == [2] && claim.acl == [.open])
        let configuration = ZooKeeperClient.Configuration(
            servers: "zk:2181", behaviorVersion: .v1, requestTimeout: .seconds(3))
        #expect(configuration.requestTimeout == .seconds(3))
        #expect(configuration.sessionTimeout == .seconds(12))
    }

    @Test func metricsNameIsAcceptedAloneOrWithOtherArguments() {
        let lock = DistributedLock.Options(maximumHold: .seconds(60), metricsName: "orders")
        #expect(lock.metricsName == "orders" && lock.maximumHold == .seconds(60))
        let once = RunOnce.Options(failure: .share, metricsName: "prices")
        #expect(once.metricsName == "prices" && once.failure == .share)
        let claim = BatchClaim.Options(metricsName: "rows")
        #expect(claim.metricsName == "rows" && claim.acl == [.open])
    }
}
