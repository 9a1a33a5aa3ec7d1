import Testing
import _ZooKeeperToolArguments

/// Display width, truncation and escaping of text that comes from other clients.
@Suite struct TextColumnsTests {
    @Test(arguments: [
        ("", 0), ("abc", 3), ("日本", 4), ("é", 1), ("e\u{301}", 1), ("🚀", 2), ("👩‍💻", 2), ("🇫🇷", 2), ("ｆｕｌｌ", 8),
        ("한글", 4), ("→", 1), ("ΑΩ", 2),
    ])
    func columnsMatchTerminalWidth(text: String, columns: Int) {
        #expect(text.columns == columns)
    }

    @Test func truncationAndPaddingUseDisplayWidth() {
        #expect("日本語".prefix(columns: 5) == "日本")
        #expect("日本語".prefix(columns: 6) == "日本語")
        #expect("abc".prefix(columns: 0) == "")
        #expect("日本".padded(columns: 6) == "日本  ")
    }

    @Test func jsonEscapesControlCharactersLosslessly() {
        var line = JSONLine()
        line.add("label", "\u{1B}[2J\u{9B}\u{202E}日\u{E0001}")
        #expect(line.text == #"{"label":"\u001b[2J\u009b\u202e日\udb40\udc01"}"#)
    }
}
