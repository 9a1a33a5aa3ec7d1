#if NIOTransport
import Testing

@testable import ZooKeeper

@Suite struct HostNameMatchingTests {
    @Test(arguments: [
        ("ZK1.shop.test", "zk1.SHOP.test", true), ("shop_zk_1", "shop_zk_1", true),
        ("zk1.shop.test", "*.shop.test", true),
        ("a.zk1.shop.test", "*.shop.test", false), ("shop.test", "*.shop.test", false), ("shop.test", "*.test", false),
        ("zk1.shop.test", "zk*.shop.test", false), ("zk1", "*", false), ("zk1.shop.test", "zk1.shop.test\0.x", false),
    ])
    func wildcardMatchesExactlyOneLabelBelowADomain(host: String, pattern: String, matches: Bool) {
        #expect(TLSHostName.matches(host, pattern: pattern) == matches)
    }
}
#endif
