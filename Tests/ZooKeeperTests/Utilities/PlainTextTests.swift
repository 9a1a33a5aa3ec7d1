import Testing
import ZooKeeper

/// Tests that text from other processes is sanitized for terminals and logs.
@Suite struct PlainTextTests {
    @Test(arguments: [
        ("deploy by Zoë", "deploy by Zoë"), ("\u{1B}[2J", "?[2J"), ("a\r\nb\tc", "a??b?c"), ("\u{9B}31m", "?31m"),
        ("x\u{202E}gnp.exe", "x?gnp.exe"), ("\u{2066}x\u{2069}", "?x?"), ("a\u{2028}b\u{7F}", "a?b?"),
        ("\u{200F}\u{FEFF}\u{200B}", "???"), ("👩‍💻 می‌خواهم", "👩‍💻 می‌خواهم"), ("日本", "日本"),
    ])
    func terminalControlCharactersAreReplaced(text: String, expected: String) {
        #expect(Array(text.sanitized.unicodeScalars) == Array(expected.unicodeScalars))
    }

    @Test func errorDescriptionSanitizesPathAndDetail() throws {
        let error = ZooKeeperError(
            .notEmpty, operation: "delete", path: try NodePath("/a\u{202E}b"), detail: "\u{1B}[2J is in the way")
        #expect("\(error)".hasPrefix("delete /a?b: "))
        #expect("\(error)".hasSuffix("?[2J is in the way"))
    }
}
