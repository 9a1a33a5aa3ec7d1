import ExampleSupport
import Foundation
import GRDB
import NIOHTTP1
import Subprocess
import Synchronization
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit

/// Runs the service of the manual's page "Locks in a service" as two processes under load.
@Suite(.hangLimit) struct OrderServiceTests {
    private static let pieces = 1_000_000

    private final class Fleet: Sendable {
        let provider = PaymentProvider()
        let instances = [OrderServiceProcess(), OrderServiceProcess()]
        /// The responses to each order, in order. A broken connection counts as `no response`.
        let responses = Mutex<[String: [String]]>([:])
        let isDone = Atomic(false)

        /// Sends one request, and returns its status together with the category of an error.
        func order(_ id: String, at instance: Int) async -> String {
            var response = "no response"
            if let address = instances[instance].address,
                let reply = try? await ServiceAPI(address: address).send(.PUT, "/products/sneaker/orders/\(id)")
            {
                let message = reply.text.firstMatch(of: #/"message":"(\w+)"/#).map { " \($0.1)" }
                response = "\(reply.status)\(message ?? "")"
            }
            responses.withLock { $0[id, default: []].append(response) }
            return response
        }

        /// Places orders until the test ends. It retries each until it succeeds, and repeats every fifth.
        func buy(as buyer: Int) async throws {
            for number in 0... {
                guard !isDone.load(ordering: .relaxed) else { return }
                var instance = number % 2
                while await !order("\(buyer)-\(number)", at: instance).hasPrefix("20") {
                    instance = 1 - instance
                    try await Task.sleep(for: .milliseconds(20))
                }
                if number % 5 == 0 { _ = await order("\(buyer)-\(number)", at: 1 - instance) }
            }
        }

        func count(_ response: String) -> Int { responses.withLock { $0.values.joined().count { $0 == response } } }

        func untilSeen(_ response: String, times: Int = 1) async throws {
            let before = count(response)
            try await eventually("buyers get \(response)", within: .seconds(120)) { count(response) >= before + times }
        }

        /// Runs `body` while a request on `instance` holds the lock, and returns the response to that request.
        func whileHolding(_ id: String, on instance: Int, _ body: () async throws -> Void) async throws -> String {
            let payment = provider.hold(id)
            defer { payment.finish() }
            async let response = {
                while true {
                    let response = await order(id, at: instance)
                    if provider.authorizations[id] != nil || Task.isCancelled { return response }
                    try? await Task.sleep(for: .milliseconds(20))
                }
            }()
            try await eventually("\(id) holds the lock", within: .seconds(120)) { provider.authorizations[id] != nil }
            try await body()
            payment.finish()
            return await response
        }
    }

    @Test func everyOrderTakesEffectOnceThroughFaultsAndDeployments() async throws {
        var settings = TestServer.Configuration()
        settings.tickTime = .seconds(2)
        try await TestServer.with(settings) { server in
            try await ExampleEnvironment.with(servers: server.connectString) { environment in
                let fleet = Fleet()
                // Create the database first, because two processes cannot both switch a new file to WAL mode.
                let database = try environment.openDatabase()
                try await fleet.provider.serve { provider in
                    let arguments = [
                        "--servers", server.connectString, "--database", environment.database, "--payments", provider,
                        "--pieces", "\(Self.pieces)",
                    ]
                    try await withThrowingTaskGroup(of: Void.self) { processes in
                        defer { processes.cancelAll() }
                        for instance in fleet.instances { processes.addTask { try await instance.run(arguments) } }
                        try await withThrowingTaskGroup(of: Void.self) { buyers in
                            for buyer in 0..<16 { buyers.addTask { try await fleet.buy(as: buyer) } }
                            try await fleet.untilSeen("201", times: 20)
                            try await deploy(fleet)
                            try await disturb(fleet, server, environment)
                            fleet.isDone.store(true, ordering: .relaxed)
                            try await buyers.waitForAll()
                        }
                        try await checkResults(fleet, database)
                    }
                }
            }
        }
    }

    private func deploy(_ fleet: Fleet) async throws {
        for round in 0..<10 {
            let instance = fleet.instances[round % 2]
            let (id, exits) = ("deployment-\(round)", instance.exits.count)
            let response = try await fleet.whileHolding(id, on: round % 2) {
                instance.terminate()
                try await eventually("the instance stops listening") {
                    guard let address = instance.address else { return true }
                    return (try? await ServiceAPI(address: address).send(.GET, "/")) == nil
                }
            }
            #expect(response == "201")
            try await eventually("the instance runs again") { instance.exits.count > exits && instance.address != nil }
            try await fleet.untilSeen("201", times: 10)
        }
        #expect(fleet.instances.flatMap(\.exits) == Array(repeating: .exited(0), count: 10))
        // An order whose holder had been aborted would have been authorized again by its retry.
        #expect(fleet.provider.authorizations.filter { $0.value > 1 } == [:])
        #expect(fleet.count("503 lost") == 0)
    }

    private func disturb(_ fleet: Fleet, _ server: TestServer, _ environment: ExampleEnvironment) async throws {
        let held = try await fleet.whileHolding("held", on: 0) { try await fleet.untilSeen("409 busy", times: 16) }
        #expect(held == "201")

        let broken = try await fleet.whileHolding("broken", on: 1) {
            try await ZooKeeperClient.with(environment.configuration("operator")) { client in
                let lock = try client.keyedLock("/products").lock(for: "sneaker")
                let holder = try #require(try await client.queue(of: lock.path).holder)
                try await lock.break(token: holder.fencingToken)
            }
            try await eventually("the holder is stopped") { fleet.count("503 lost") > 0 }
        }
        #expect(broken == "503 lost")
        try await eventually("the retry succeeds") { await fleet.order("broken", at: 0) == "201" }

        fleet.provider.failCaptures(3)
        try await eventually("the leader's work fails", within: .seconds(120)) { fleet.provider.pendingFailures == 0 }

        await server.stop()
        try await fleet.untilSeen("503 unavailable", times: 16)
        let busy = fleet.count("409 busy")
        try await fleet.untilSeen("503 unavailable", times: 16)
        #expect(fleet.count("409 busy") == busy)
        try await server.restart()
        try await fleet.untilSeen("201", times: 20)
    }

    private func checkResults(_ fleet: Fleet, _ database: DatabasePool) async throws {
        let responses = fleet.responses.withLock { $0 }
        let counts = Dictionary(responses.values.joined().map { ($0, 1) }, uniquingKeysWith: +)
        print("order-service: \(responses.count) orders, responses \(counts.sorted { $0.key < $1.key })")
        let documented: Set = [
            "200", "201", "409 busy", "429 overloaded", "503 unavailable", "503 lost", "503 StaleToken",
            "503 cancelled", "no response",
        ]
        #expect(Set(counts.keys).subtracting(documented) == [])
        // Only a loss can keep the buyer from receiving the response to a sale.
        let sales = responses.mapValues { (count: $0.count { $0 == "201" }, wasLost: $0.contains("503 lost")) }
        #expect(sales.filter { $0.value.count > 1 || $0.value.count == 0 && !$0.value.wasLost }.isEmpty)
        let left = try await database.read { try Int.fetchOne($0, sql: "SELECT pieces FROM products") }
        #expect(left == Self.pieces - responses.count)

        let api = ServiceAPI(address: try #require(fleet.instances[0].address))
        let export = try await api.send(.GET, "/products/sneaker/orders")
        #expect(export.text.split(separator: "\n").map(String.init) == responses.keys.sorted())
        #expect(try await api.send(.PUT, "/products/boot/orders/1").status == 404)
        try await eventually("the worker has captured every payment", within: .seconds(300)) {
            fleet.provider.captures == Set(responses.keys)
        }
        try await eventually("the job has recorded the stock", within: .seconds(300)) {
            try await database.read { try Int.fetchOne($0, sql: "SELECT 1 FROM stock_reports") } != nil
        }
        #expect(fleet.instances.flatMap(\.exits).count == 10, "only a deployment stops an instance")
    }
}
