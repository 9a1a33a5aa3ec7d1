extension Character {
    package var isASCIILetterOrDigit: Bool {
        isASCII && (isLetter || isNumber)
    }
}
