#if PORTABLE
extension ZooKeeperError {
    /// The error for any attempt to connect to a real server.
    static let noCClient = ZooKeeperError(
        .libraryMissing, operation: "connect",
        detail: """
            this build does not include ZooKeeper's C client. Connecting to real servers requires a Linux build \
            without ZOOKEEPER_LOCKS_PORTABLE=1. MemoryEnsemble, from ZooKeeperTestKit, works in this build
            """)
}
#endif
