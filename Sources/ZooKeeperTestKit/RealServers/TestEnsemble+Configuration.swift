#if Tools && canImport(Glibc)
extension TestEnsemble {
    /// The settings of a test ensemble. Every property has a default that suits most tests.
    public struct Configuration: Sendable {
        /// The settings of each member. Its `additionalSettings` override all others.
        ///
        /// The default is the `TestServer` configuration with a 128 MB heap, which `jvmOptions` can override.
        ///
        /// Its `tls` and `sasl` settings secure the connections of clients, but not those between members.
        public var member: TestServer.Configuration
        /// The number of ticks that a follower may take to connect to the leader and catch up. Must be at least 1.
        ///
        /// Default: 20 ticks, or as many as fit in 20 s if that is fewer, but at least 1. After a split election, a member
        /// can wait this long before it votes again, so keep `initLimit` × `tickTime` well below the `startTimeout`.
        public var initLimit: Int {
            get { explicitInitLimit ?? Int(max(1, .seconds(20) / max(tickTime, .seconds(1)))) }
            set { explicitInitLimit = newValue }
        }
        /// The number of ticks without contact after which a follower and the leader disconnect. Must be at least 1.
        /// Default: 10 (5 s with the default tick), so that a busy machine is not mistaken for a fault.
        public var syncLimit = 10
        private var explicitInitLimit: Int?

        /// Creates the default configuration.
        public init() {
            member = TestServer.Configuration()
            member.startTimeout = .seconds(60)
        }

        /// The length of a tick on every member.
        public var tickTime: Duration {
            get { member.tickTime }
            set { member.tickTime = newValue }
        }

        package func validate(size: Int) throws(TestKitError) {
            func invalid(_ reason: String) -> TestKitError { TestKitError(.invalidConfiguration, reason) }
            guard (2...9).contains(size) else {
                throw invalid(
                    "An ensemble must have 2 to 9 members, but size is \(size). For a single server, use TestServer.")
            }
            for (name, value) in [("initLimit", initLimit), ("syncLimit", syncLimit)]
            where !(1...10_000).contains(value) {
                throw invalid("\(name) is \(value) ticks; it must be from 1 to 10000.")
            }
            try member.validate()
        }

        /// The member configuration with a smaller heap, because several JVMs share the machine with the test.
        var memberWithSmallHeap: TestServer.Configuration {
            var member = member
            member.jvmOptions.insert("-Xmx128m", at: 0)
            return member
        }
    }
}
#endif
