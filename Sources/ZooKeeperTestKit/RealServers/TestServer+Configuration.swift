#if Tools && canImport(Glibc)
import ZooKeeper

extension TestServer {
    /// The settings of a test server. Every property has a default that suits most tests.
    public struct Configuration: Sendable {
        /// The length of a server tick, at least 1 ms. Session timeouts are limited to between 2 and 20 ticks. Default:
        /// 500 ms.
        public var tickTime: Duration = .milliseconds(500)
        /// Whether TTL znodes can be created. Default: `true` (ZooKeeper's own default is `false`).
        public var extendedTypes = true
        /// How often the server deletes empty containers and expired TTL znodes, at least 1 ms. Default: 60 s, the same
        /// as ZooKeeper's. Use a shorter interval to test such znodes.
        public var containerCheckInterval: Duration = .seconds(60)
        /// The maximum number of connections from one address. Default: 0, which means no limit.
        public var maxClientConnections = 0
        /// Additional `zoo.cfg` settings, which override the test kit's. Default: none.
        public var additionalSettings: [String: String] = [:]
        /// Additional JVM options. They are passed after the test kit's options and therefore override them. Default:
        /// none.
        public var jvmOptions: [String] = []
        /// How long to wait for the server to begin serving requests after a start or restart. Default: 60 s.
        public var startTimeout: Duration = .seconds(60)
        /// Whether the server accepts only TLS connections, with a certificate for `localhost` and 127.0.0.1. This needs
        /// the `openssl` command. Default: `nil`, which means no TLS.
        public var tls: TLSMode?
        /// The SASL mechanism that clients must use. Default: `nil`, which means no SASL.
        public var sasl: SASLMode?

        /// Creates the default configuration.
        public init() {}

        func validate() throws(TestKitError) {
            try sasl?.validate()
            for (name, value) in [("tickTime", tickTime), ("containerCheckInterval", containerCheckInterval)]
            where !(1...Int64(Int32.max)).contains(value.milliseconds) {
                throw TestKitError(.invalidConfiguration, "\(name) is \(value); it must be from 1 ms to 24 days.")
            }
            guard maxClientConnections >= 0 else {
                throw TestKitError(
                    .invalidConfiguration,
                    "maxClientConnections is \(maxClientConnections); it must be 0 (no limit) or more."
                )
            }
        }
    }
}
#endif
