/// Errors, descriptions and logs quote file names, so they would reveal a private key that was given in place of one.
extension String {
    package var containsPEMText: Bool { utf8.contains("-----BEGIN".utf8) }

    /// This file name, or a placeholder if it may be a key.
    package var fileNameForDisplay: String {
        containsPEMText || mayBeBase64Key ? "<not shown, because it resembles a key instead of a path>" : self
    }

    /// In Base64, DER starts with `M`, and PEM text with `LS0t`. The shortest key, for Ed25519, has 64 characters.
    private var mayBeBase64Key: Bool {
        let runs = filter { !$0.isWhitespace }.split { !$0.isBase64 }
        return runs.contains { ($0.hasPrefix("M") || $0.hasPrefix("LS0t")) && $0.count >= 64 }
    }
}

extension Character {
    fileprivate var isBase64: Bool { isASCII && (isLetter || isNumber || "+/=".contains(self)) }
}
