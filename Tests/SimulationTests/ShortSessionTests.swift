import Testing

extension SimulationTests {
    /// Tests leases whose session timeout is only two or three ticks. The servers' default minimum is two.
    ///
    /// The leader pings an observer like a follower, and only does not count its acknowledgements. Any follower that
    /// the quorum does not need therefore represents an observer of the leader. `LeaseRelayTests` aims at the worst
    /// timing, which these schedules rarely reach.
    @Suite(.serialized) struct ShortSessionTests {
        struct Session: Sendable, CustomTestStringConvertible {
            var ticks: Int64
            var tickIsKnown: Bool

            var testDescription: String { "\(ticks) ticks, \(tickIsKnown ? "known" : "unknown") to the client" }

            /// Changes the tick, and keeps the lengths of the session timeout and the sync limit.
            func applied(to original: Setting) -> Setting {
                var setting = original
                setting.tick = setting.timeout / ticks
                setting.syncLimit = max(2, original.syncLimit * original.tick / setting.tick)
                setting.tickIsKnown = tickIsKnown
                return setting
            }

            /// Partitions and stalls members, while pings and relays together are as late as the manual allows.
            func lateSetting(seed: UInt64) -> Setting {
                var setting = applied(to: .leases(seed: seed))
                var random = SplitMix(seed: seed ^ 0x71C)
                let lateness = setting.timeout / 12 - 2 * setting.memberDelay.upperBound
                let pingLateness = lateness * Int64(random.below(3)) / 2
                let relayLateness = lateness - pingLateness
                setting.pingLateness = (random.chance(50) ? pingLateness : 0)...pingLateness
                setting.relayLateness = (random.chance(50) ? relayLateness : 0)...relayLateness
                if random.chance(50) { setting.members = 5 }
                if random.chance(50) { setting.backgroundRequestInterval = 40 }
                if random.chance(50) { setting.backgroundWriteRatio = .max }
                if random.chance(50) { setting.shortestPartition = 0 }
                if random.chance(30) { setting.leaderStalls = 1500 }
                if random.chance(30) { setting.readingClients = setting.clients }
                if random.chance(50) {
                    setting.freezes = 300
                    setting.freezeLength = setting.timeout / 3
                }
                return setting
            }
        }

        static let sessions: [Session] = [2, 3].flatMap { ticks in
            [false, true].map { Session(ticks: ticks, tickIsKnown: $0) }
        }

        private static let seeds = Budget.seeds ?? 1..<(Budget.isFull ? 301 : 2)

        @Test(arguments: sessions) func sessionOutlivesLeaseUnderDocumentedDelays(session: Session) async {
            let summary = await run("late pings and relays", session) { session.lateSetting(seed: $0) }
            #expect(summary.failures.isEmpty, "\(summary.failures.prefix(1))")
            #expect(summary.sessionsEnded > 0 && summary.grants > summary.schedules)
        }

        @Test(arguments: sessions) func randomSchedulesViolateNoInvariantWithFewTicks(session: Session) async {
            let profiles: [Profile] = [.network, .ensemble, .failover, .stalls]
            let summary = await run("random faults", session) { seed in
                session.applied(to: profiles[Int(seed % UInt64(profiles.count))].setting(seed: seed))
            }
            #expect(summary.failures.isEmpty, "\(summary.failures.prefix(1))")
            #expect(summary.grants > summary.schedules)
        }

        private func run(_ title: String, _ session: Session, setting: @escaping @Sendable (UInt64) -> Setting) async
            -> ScheduleRunner.Summary
        {
            var runner = ScheduleRunner(setting: setting)
            runner.stopsAtFirst = false
            let summary = await runner.run(Self.seeds)
            print(
                "\(title), \(session.testDescription): \(summary.failures.count) of \(summary.schedules) schedules",
                "with a violation, \(summary.grants) grants, \(summary.sessionsEnded) sessions lost")
            return summary
        }
    }
}
