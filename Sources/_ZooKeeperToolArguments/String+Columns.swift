extension String {
    /// The display width of the string in terminal columns. A Chinese character or an emoji takes two columns, and a
    /// combining accent takes none.
    public var columns: Int { reduce(0) { $0 + $1.columns } }

    /// Returns the longest prefix that fits `limit` columns of a terminal.
    public func prefix(columns limit: Int) -> Substring {
        var left = limit
        return prefix { character in
            left -= character.columns
            return left >= 0
        }
    }

    /// Returns the text padded with spaces to `width` columns.
    public func padded(columns width: Int) -> String {
        self + String(repeating: " ", count: max(0, width - columns))
    }
}

extension Character {
    /// A grapheme cluster is as wide as its widest scalar.
    fileprivate var columns: Int {
        isASCII ? 1 : unicodeScalars.map(\.columns).max() ?? 0
    }
}

extension Unicode.Scalar {
    fileprivate var columns: Int {
        switch properties.generalCategory {
        case .nonspacingMark, .enclosingMark, .format, .control: 0
        default: properties.isEmojiPresentation || Self.wide.contains { $0.contains(value) } ? 2 : 1
        }
    }

    /// The East Asian ranges that terminals display two columns wide: https://www.unicode.org/reports/tr11/
    private static let wide: [ClosedRange<UInt32>] = [
        0x1100...0x115F, 0x2E80...0x303E, 0x3041...0x4DBF, 0x4E00...0xA4CF, 0xA960...0xA97F, 0xAC00...0xD7A3,
        0xF900...0xFAFF, 0xFE30...0xFE6F, 0xFF01...0xFF60, 0xFFE0...0xFFE6, 0x20000...0x3FFFD,
    ]
}
