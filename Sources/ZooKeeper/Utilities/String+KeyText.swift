/// Errors, descriptions and logs quote file names, so they would reveal a private key that was given in place of one.
extension String {
    package var containsPEMText: Bool { utf8.contains("-----BEGIN".utf8) }

    /// This file name, or a placeholder if it may be a key.
    package var fileNameForDisplay: String {
        containsPEMText || mayBeBase64Key ? "<not shown, because it resembles a key instead of a path>" : self
    }

    /// In Base64, DER starts with `M`, and PEM text with `LS0t`. The shortest key, for Ed25519, has 64 characters.
    private var mayBeBase64Key: Bool {
        let text = filter { !$0.isWhitespace }
        let hasKeyPrefix = text.hasPrefix("M") || text.hasPrefix("LS0t")
        let isBase64 = text.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "+/=".contains($0)) }
        return hasKeyPrefix && isBase64 && text.count >= 64
    }
}
