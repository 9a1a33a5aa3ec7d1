import Testing

extension SimulationTests {
    /// Tests the lease clock against delayed leader pings and delayed follower relays. Delays are fractions of the
    /// session timeout T, and the tick is T/8. In each schedule, ensemble members are partitioned while idle sessions
    /// acquire the lock.
    @Suite(.serialized) struct LeaseLatenessTests {
        struct Lateness: Sendable, CustomTestStringConvertible {
            var isConfirmed: Bool
            /// The maximum delays, in hundredths of T.
            var pings: Int64
            var relays: Int64
            /// Whether partitions can be brief, in which case all delayed messages arrive in a burst when the partition
            /// heals.
            var stalls = false
            /// Whether the lease is guaranteed to be safe under these delays.
            var isGuaranteed: Bool

            /// Whether this case also runs in a debug build.
            var runsInDebugBuild: Bool { isGuaranteed && !stalls && (pings == 0) != (relays == 0) }

            var testDescription: String {
                "\(isConfirmed ? "confirmed" : "provisional") lease, pings late by \(Double(pings) / 100) T, relays by \(Double(relays) / 100) T\(stalls ? ", stalls" : "")"
            }

            func setting(seed: UInt64) -> Setting {
                var setting = Setting.leases(seed: seed)
                setting.confirmed = isConfirmed
                setting.backgroundRequestInterval = 40
                if stalls { setting.shortestPartition = 0 }
                setting.pingLateness = 0...setting.timeout * pings / 100
                setting.relayLateness = 0...setting.timeout * relays / 100
                return setting
            }
        }

        static let cases: [Lateness] = [
            .init(isConfirmed: true, pings: 0, relays: 0, isGuaranteed: true),
            .init(isConfirmed: true, pings: 30, relays: 0, isGuaranteed: true),
            .init(isConfirmed: true, pings: 0, relays: 30, isGuaranteed: true),
            .init(isConfirmed: true, pings: 10, relays: 10, isGuaranteed: true),
            .init(isConfirmed: true, pings: 0, relays: 0, stalls: true, isGuaranteed: true),
            .init(isConfirmed: true, pings: 15, relays: 0, stalls: true, isGuaranteed: true),
            .init(isConfirmed: true, pings: 0, relays: 8, stalls: true, isGuaranteed: true),
            .init(isConfirmed: true, pings: 0, relays: 30, stalls: true, isGuaranteed: false),
            .init(isConfirmed: true, pings: 20, relays: 20, isGuaranteed: false),
            .init(isConfirmed: true, pings: 30, relays: 30, isGuaranteed: false),
            // T/3 minus half a tick is 0.27 T.
            .init(isConfirmed: false, pings: 0, relays: 0, isGuaranteed: true),
            .init(isConfirmed: false, pings: 10, relays: 10, isGuaranteed: true),
            .init(isConfirmed: false, pings: 26, relays: 0, isGuaranteed: true),
            .init(isConfirmed: false, pings: 0, relays: 26, isGuaranteed: true),
            .init(isConfirmed: false, pings: 10, relays: 10, stalls: true, isGuaranteed: false),
            .init(isConfirmed: false, pings: 30, relays: 0, isGuaranteed: false),
            .init(isConfirmed: false, pings: 0, relays: 30, isGuaranteed: false),
            .init(isConfirmed: false, pings: 20, relays: 20, isGuaranteed: false),
            .init(isConfirmed: false, pings: 30, relays: 30, isGuaranteed: false),
        ]

        @Test(arguments: Budget.isFull ? cases : cases.filter(\.runsInDebugBuild))
        func sessionOutlivesLeaseUnderToleratedDelays(lateness: Lateness) async {
            var runner = ScheduleRunner { lateness.setting(seed: $0) }
            runner.stopsAtFirst = false
            let summary = await runner.run(Budget.seeds ?? 1..<(Budget.isFull ? 121 : 2))
            print(
                lateness.isGuaranteed ? "guaranteed:" : "not guaranteed:",
                "\(lateness.testDescription): \(summary.failures.count) of \(summary.schedules) schedules with a session that expired",
                "too early (\(summary.sessionsEnded) expired in total)")
            guard lateness.isGuaranteed, let failure = summary.failures.first else { return }
            print(await runner.trace(seed: failure.seed).split(separator: "\n").suffix(80).joined(separator: "\n"))
            Issue.record("seed \(failure.seed): \(failure.violations)")
        }
    }
}
