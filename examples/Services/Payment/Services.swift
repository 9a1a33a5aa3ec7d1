import GRDB
import ExampleSupport

/// Three services with separate databases, so no transaction can span two of them.
struct Services: Sendable {
    let orders: Orders
    let stock: Ledger
    let accounts: Ledger

    init(_ environment: ExampleEnvironment) throws {
        func open(_ name: String) throws -> DatabasePool {
            var environment = environment
            environment.database += "-" + name
            return try environment.openDatabase()
        }
        orders = Orders(database: try open("orders"))
        stock = Ledger(database: try open("stock"))
        accounts = Ledger(database: try open("accounts"))
    }

    func prepare() async throws {
        try await orders.prepare()
        try await stock.prepare(Order.articles, amount: Order.opening.pieces)
        try await accounts.prepare(Order.accounts, amount: Order.opening.cents)
    }

    func verdict(payments: Int, slowestTransfer: Double, seconds: Double) async throws -> Verdict {
        let paid = try await orders.count(.paid)
        let declined = try await orders.count(.declined)
        let pieces = try await stock.values()
        let cents = try await accounts.values()
        return Verdict(
            paid: paid, declined: declined, undecided: payments - paid - declined,
            missingPieces: Order.articles * Order.opening.pieces - pieces.reduce(0, +) - paid,
            missingCents: Order.accounts * Order.opening.cents - cents.reduce(0, +) - paid * Order.price,
            belowZero: (pieces + cents).filter { $0 < 0 }.count,
            slowestTransfer: (slowestTransfer * 1000).rounded() / 1000, seconds: (seconds * 10).rounded() / 10)
    }
}

/// The result of reconciling the three services' records.
struct Verdict: Report.Event {
    var event = "verdict"
    var paid: Int
    var declined: Int
    /// The number of payments without an outcome.
    var undecided: Int
    /// The number of items that left the stock without a payment. It is negative if there are payments without an item.
    var missingPieces: Int
    /// The cents that left the accounts without a payment. It is negative if there are payments without a debit.
    var missingCents: Int
    /// The number of accounts and articles with a negative balance.
    var belowZero: Int
    var slowestTransfer: Double
    var seconds: Double

    var passed: Bool { undecided == 0 && missingPieces == 0 && missingCents == 0 && belowZero == 0 }

    var description: String {
        """
        \(paid) paid and \(declined) declined in \(seconds) s; the slowest transfer took \(slowestTransfer) s
        \(passed ? "the books agree" : "the books do not agree"): \(missingCents) cents and \(missingPieces) items are missing, \
        \(belowZero) amounts are below zero, \(undecided) payments are undecided
        """
    }
}
