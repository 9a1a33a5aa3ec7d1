import Testing
import ZooKeeper

@testable import ZooKeeperLocks

@Suite struct KeyNameTests {
    @Test(arguments: [
        ("order-4711_a.b~c", "order-4711_a.b~c"), ("a@example.com", "a%40example.com"), ("a/b c", "a%2Fb%20c"),
        (".", "%2E"), ("..", "%2E."), ("...", "..."), ("%2E", "%252E"), ("\0", "%00"), ("🔒", "%F0%9F%94%92"),
        ("\u{E9}", "%C3%A9"), ("e\u{301}", "e%CC%81"),
        ("0123456789abcdef0123456789abcdef__lock__0000000001", "%30123456789abcdef0123456789abcdef__lock__0000000001"),
    ])
    func keyIsEscapedToAValidNameAndRestored(key: String, name: String) throws {
        #expect(KeyName.name(for: key) == name)
        #expect(KeyName.key(for: name).map { Array($0.utf8) } == Array(key.utf8))
        #expect(try NodePath("/" + name).name == name)
        #expect(ContenderName(name) == nil)
    }

    @Test(arguments: ["", "%", "%4", "%41", "%2f", "%FF", "a b", "é", "%2E%2E"])
    func nameThatNoKeyProducesHasNoKey(name: String) {
        #expect(KeyName.key(for: name) == nil)
    }
}
