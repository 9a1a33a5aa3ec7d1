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
