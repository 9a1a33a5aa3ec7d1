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

extension String {
    /// Explains a setting that includes later lines of its file, which an error must not quote because they may have passwords.
    ///
    /// swift-configuration reads a `.env` file with Windows line ends as a single line.
    package var lineEndProblem: String? {
        let rest = unicodeScalars.drop { $0 != "\r" }
        guard rest.contains(where: { !$0.properties.isWhitespace }) else { return nil }
        return "has several lines with Windows line ends (CRLF): convert its file to Unix line ends (LF)"
    }
}

/// Errors, descriptions and logs quote file names, so they would reveal a private key that was given in place of one.
extension String {
    package var containsPEMText: Bool { utf8.contains("-----BEGIN".utf8) }

    /// This file name, or a placeholder if it may be a key.
    package var fileNameForDisplay: String {
        containsPEMText || mayBeBase64Key ? "<not shown, because it resembles a key instead of a path>" : self
    }

    /// In Base64, DER starts with `M` and another capital letter, and PEM text with `LS0t`. The shortest key, for Ed25519,
    /// has 64 characters.
    private var mayBeBase64Key: Bool {
        let unescaped = replacing(#"\n"#, with: "").replacing(#"\/"#, with: "/")
        let runs = unescaped.filter { !$0.isWhitespace }.split { !$0.isBase64Digit }
        return runs.contains { run in
            let isDER = run.hasPrefix("M") && run.prefix(2).allSatisfy(\.isUppercase)
            return (isDER || run.hasPrefix("LS0t")) && run.count >= 64
        }
    }
}

extension Character {
    fileprivate var isBase64Digit: Bool { isASCII && (isLetter || isNumber || "+/".contains(self)) }
}
