import ExampleSupport

/// The configuration of one instance.
struct InstanceAssignment: Assignment {
    var environment: ExampleEnvironment
    /// The instance number, starting at 1.
    var number: Int
    var payments: Int
    var usesLocks: Bool
}

/// A message from an instance to its parent process.
enum Message: Codable, Sendable {
    case handled(Int)
    /// The instance has handled all messages.
    case finished(slowestTransfer: Double)
}

/// A request to move money. Every delivery of the same order has the same key.
enum Order: Sendable {
    case payment(key: String, account: Int, article: Int)
    case transfer(key: String, from: Int, to: Int)

    static let accounts = 8
    static let articles = 3
    static let price = 100
    /// The opening balance of each account and the opening stock of each article. Both are too small for all orders to
    /// succeed.
    static let opening = (cents: 2000, pieces: 50)

    /// Returns the messages that every instance receives: equal numbers of payments and transfers. Transfers come in
    /// pairs between the same two accounts, in opposite directions.
    static func all(payments: Int) -> [Order] {
        (0..<payments).flatMap { number -> [Order] in
            let one = number / 2 % accounts
            let other = (number / 2 + 1) % accounts
            return [
                .payment(key: "payment-\(number)", account: number * 5 % accounts, article: number * 7 % articles),
                number % 2 == 0
                    ? .transfer(key: "transfer-\(number)", from: one, to: other)
                    : .transfer(key: "transfer-\(number)", from: other, to: one),
            ]
        }
    }
}
