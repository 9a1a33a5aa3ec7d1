/// Characters that a file or a template often adds to a password. They may be intended, so they are never removed.
enum PasswordFlaw: String, Sendable, CustomStringConvertible {
    case newline = "ends with a newline"
    case quotes = "is enclosed in quotes"
    case space = "begins or ends with a space"

    init?(_ password: some BidirectionalCollection<UInt8>) {
        guard let first = password.first, let last = password.last else { return nil }
        if "\r\n".utf8.contains(last) {
            self = .newline
        } else if first == last, "\"'".utf8.contains(last) {
            self = .quotes
        } else if [first, last].contains(UInt8(ascii: " ")) {
            self = .space
        } else {
            return nil
        }
    }

    var description: String { "this client's password \(rawValue), which may be a mistake" }

    /// Launchers differ in what they remove from an environment file, so instances with the same file can have different
    /// passwords.
    var warning: String {
        "\(self); it is used unchanged, so check that all clients of its private znodes use the same one"
    }
}
