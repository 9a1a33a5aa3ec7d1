extension StringProtocol {
    /// The text without leading or trailing whitespace, line breaks and byte order marks.
    package var withoutBlanks: String {
        var text = Substring(self).unicodeScalars
        while let first = text.first, first.isBlank { text.removeFirst() }
        while let last = text.last, last.isBlank { text.removeLast() }
        return String(Substring(text))
    }

    /// The value of a setting as its user meant it. Besides blanks, this removes quotes around the whole text, which
    /// `docker --env-file` leaves in the value.
    package var unquoted: String {
        var text = withoutBlanks
        while text.count >= 2, let quote = text.first, quote == text.last, quote == "\"" || quote == "'" {
            text = text.dropFirst().dropLast().withoutBlanks
        }
        return text
    }

    /// Explains why a login's user is rejected. Removing its quotes could change an identity that is in stored ACLs.
    package var quotedUserProblem: String? {
        // A value such as `"shop:secret"` leaves only its opening quote in the user.
        guard let first = withoutBlanks.utf8.first, "\"'".utf8.contains(first) else { return nil }
        return "the user begins with a quote, which would be part of its identity: remove the quotes around the "
            + "user and the password, because launchers such as docker --env-file keep them"
    }
}

extension Unicode.Scalar {
    var isBlank: Bool { properties.isWhitespace || ["\u{FEFF}", "\u{200B}", "\0"].contains(self) }
}

extension Bool {
    /// Returns `nil` for an unknown word, so that a typo cannot turn a protection off.
    package init?(setting text: String) {
        switch text.unquoted.lowercased() {
        case "1", "true", "yes", "on": self = true
        case "0", "false", "no", "off": self = false
        default: return nil
        }
    }
}
