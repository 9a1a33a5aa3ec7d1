import ArgumentParser
import ExampleSupport

/// The parameters of a sale.
struct Sale: Codable, Sendable {
    var environment: ExampleEnvironment
    var pieces: Int
    var shelves: Int
    var usesLock: Bool
    /// The seconds it takes to check a buyer. This is the delay between reading the stock and recording the sale.
    var check: Double
    /// The seconds for which an item stays reserved for a buyer who has not yet paid.
    var reservation: Double
    /// How many orders can wait for locks in one instance.
    var waitingLimit: Int

    /// How long a buyer waits for a shelf's lock. This allows time for 100 other buyers to be checked.
    var lockTimeout: Duration { .seconds(30 + 100 * check) }
}

struct SaleOptions: ParsableArguments, Sendable {
    @OptionGroup var environment: EnvironmentOptions

    @Option(help: "The number of shop instances.")
    var instances = 4

    @Option(help: "The number of items for sale.")
    var pieces = 500

    @Option(
        help:
            "The number of shelves that the stock is split across. Each has its own lock and serves one buyer at a time."
    )
    var shelves = 8

    @Option(help: "The port of the first instance. The others use the following ports. Use 0 for any free ports.")
    var port = 8080

    @Option(help: "How long it takes to check a buyer, in seconds. Increase it to make the queue visible.")
    var check = 0.005

    @Option(help: "How long an item stays reserved for a buyer who has not paid, in seconds.")
    var reservation = 5.0

    @Option(help: "How many orders can wait for locks in one instance. Further ones get the status 429.")
    var waitingLimit = 200

    @Flag(help: "Sell without the lock, to show why it is needed.")
    var withoutLock = false

    @Flag(help: "Print one JSON object per line.")
    var json = false

    func validate() throws {
        func require(_ condition: Bool, _ message: String) throws {
            if !condition { throw ValidationError(message) }
        }
        try require((1...64).contains(instances), "--instances \(instances): must be between 1 and 64")
        try require((1...1_000_000).contains(pieces), "--pieces \(pieces): must be between 1 and 1000000")
        try require((1...64).contains(shelves), "--shelves \(shelves): must be between 1 and 64")
        try require(
            (0...65535 - instances).contains(port), "--port \(port): must be between 0 and \(65535 - instances)")
        try require(waitingLimit >= 1, "--waiting-limit \(waitingLimit): must be at least 1")
        try require((0...60).contains(check), "--check \(check): must be between 0 and 60 seconds")
        try require(
            (0.1...86_400).contains(reservation), "--reservation \(reservation): must be between 0.1 and 86400 seconds")
    }

    func sale(at environment: ExampleEnvironment) -> Sale {
        Sale(
            environment: environment, pieces: pieces, shelves: shelves, usesLock: !withoutLock, check: check,
            reservation: reservation, waitingLimit: waitingLimit)
    }
}
