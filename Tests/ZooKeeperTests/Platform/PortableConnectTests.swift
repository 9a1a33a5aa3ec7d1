#if PORTABLE
import Logging
import Testing
import ZooKeeper

@Suite struct PortableConnectTests {
    /// The portable build neither resolves these addresses nor connects to them.
    @Test(arguments: ["127.0.0.1:1", "zookeeper.invalid:2181"])
    func connectToRealServerThrowsLibraryMissing(servers: String) async {
        var configuration = ZooKeeperClient.Configuration(servers: servers)
        configuration.logger.logLevel = .critical
        do {
            let client = try await ZooKeeperClient.connect(configuration)
            await client.close()
            Issue.record("connect succeeded without the C client")
        } catch {
            #expect(error.code == .libraryMissing)
            for hint in ["C client", "Linux", "MemoryEnsemble"] { #expect(error.description.contains(hint)) }
        }
    }
}
#endif
