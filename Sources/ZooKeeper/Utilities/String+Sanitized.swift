extension String {
    /// A copy of the string that is safe to print to a terminal. Every character that could move the cursor, change
    /// colours or reorder text is replaced with `?`.
    ///
    /// Text from other processes is sanitized this way before it reaches a terminal or a log. That includes labels,
    /// znode names, host names, reasons, and errors that quote any of these. `JSONLine` escapes the same characters
    /// instead, so that applications can recover the original text.
    package var sanitized: String {
        guard unicodeScalars.contains(where: \.isTerminalControl) else { return self }
        return String(String.UnicodeScalarView(unicodeScalars.map { $0.isTerminalControl ? "?" : $0 }))
    }

    /// Returns a ``sanitized`` copy of at most `limit` Unicode scalars, for text whose length a server controls.
    func abbreviated(to limit: Int) -> String {
        guard unicodeScalars.count > limit else { return sanitized }
        return String(unicodeScalars.prefix(limit - 3)).sanitized + "..."
    }
}

extension Unicode.Scalar {
    /// Whether the scalar can change how a terminal displays the text that follows. This is true of control characters,
    /// line separators, and invisible characters such as direction marks. It is false for the zero-width joiner and
    /// non-joiner, which are harmless and are needed by Persian, Indic scripts and emoji.
    package var isTerminalControl: Bool {
        if value < 0x7F { return value < 0x20 }
        switch properties.generalCategory {
        case .control, .lineSeparator, .paragraphSeparator: return true
        case .format: return properties.isDefaultIgnorableCodePoint && !(0x200C...0x200D).contains(value)
        default: return false
        }
    }
}
