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
