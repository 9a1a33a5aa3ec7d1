/// The ID and password of a session, with which a second transport can take the session over.
struct SessionIdentity: Sendable {
    var id: Int64
    var password: [UInt8]
}

/// What another process needs in order to close a session. It contains the session's password, so never log it.
package struct SessionRecord: Sendable {
    let identity: SessionIdentity
    let timeout: Duration
    package var closeDelay: Duration = .zero

    package var id: Int64 { identity.id }

    /// The ID, the timeout and the delay in milliseconds, and the 16 bytes of the password, as decimal numbers.
    package var text: String {
        ([id, timeout.milliseconds, closeDelay.milliseconds] + identity.password.map(Int64.init)).map(String.init)
            .joined(separator: " ")
    }
}

extension SessionRecord {
    /// Parses ``text``, which has three numbers and the 16 bytes of the password. Fails if a value is out of range.
    package init?(text: some StringProtocol) {
        let fields = text.split(separator: " ")
        let numbers = fields.prefix(3).compactMap { Int64($0) }
        let password = fields.dropFirst(3).compactMap { UInt8($0) }
        guard fields.count == 3 + 16, numbers.count == 3, password.count == 16 else { return nil }
        let id = numbers[0]
        let timeoutMilliseconds = numbers[1]
        let hourInMilliseconds: Int64 = 3_600_000
        guard id != 0, (1...hourInMilliseconds).contains(timeoutMilliseconds) else { return nil }
        let closeDelay: Duration = .milliseconds(numbers[2])
        guard SessionFile.closeDelays.contains(closeDelay) else { return nil }
        self.init(
            identity: SessionIdentity(id: id, password: password), timeout: .milliseconds(timeoutMilliseconds),
            closeDelay: closeDelay)
    }
}
