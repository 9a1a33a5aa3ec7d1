// Declarations that the documentation's code snippets refer to. They are compiled but never run.

import Foundation
import Logging
import ZooKeeper
import ZooKeeperFaultKit
import ZooKeeperLocks
import ZooKeeperTestKit

#if canImport(ServiceLifecycle)
import ServiceLifecycle

struct Scheduler: Service { func run() async throws {} }
struct Consumer: Service {
    let shard: Int
    let token: FencingToken
    func run() async throws {}
}
#endif

func standIn<T>() -> T { fatalError("only compiled") }

let client: ZooKeeperClient = standIn()
let lock: DistributedLock = standIn()
let path: NodePath = standIn()
let data: [UInt8] = []
let (lockNode, stockNode): (NodePath, NodePath) = standIn()
let server: TestServer = standIn()
let recorder: LockHistory.Recorder = standIn()
let logger = Logger(label: "snippets")

let (sku, order, orders, unfinishedRows) = ("sku-1", "order-4711", ["order-4711"], ["row-1"])

struct Stock {
    func sell(_ order: String = "", token: FencingToken) async throws {}
}

struct Prices {
    func look(up sku: String) async throws -> Int { standIn() }
    func replaceAll(token: FencingToken) async throws {}
    func verify() async throws {}
}

struct Table {
    func isUnfinished(_ row: String) async throws -> Bool { standIn() }
    func finish(_ row: String, token: FencingToken) async throws {}
    func recordFailure(_ row: String, _ error: any Error, token: FencingToken) async throws -> Int { standIn() }
    func abandon(_ row: String, token: FencingToken) async throws {}
}

struct Router {
    func send(to leader: [UInt8]?) async {}
}

let (stock, prices, table, router) = (Stock(), Prices(), Table(), Router())

func rebuildCache() async throws -> Int { standIn() }
func charge(_ order: String, token: FencingToken) async throws {}
func export(_ order: String) async throws {}
func exportAll(_ orders: [String]) async throws {}
func transfer(from source: Int, to target: Int, token: FencingToken) async throws {}
func settle(_ source: Int, _ target: Int) async throws {}
func charge(idempotencyKey: String) async throws {}
func charge(_ account: Int, cents: Int, idempotencyKey: String) async throws -> String { standIn() }
func copyToFileShare() {}
func blockingWork() {}
func applyPendingMigrations() async throws {}
func ship(_ order: String, token: FencingToken) async throws {}
func merge(_ first: Int, _ second: Int) async throws {}
func schedule(token: FencingToken) async throws {}
func report(_ key: String, _ time: Date) async throws {}
func processPendingRows(of key: String) async throws {}
func insertEventUnlessPresent(id: String, payload: String) async throws {}
func consume(_ shard: Int, token: FencingToken) async throws {}
func runTheScheduler(token: FencingToken) async throws {}
func downloadPrices() async throws -> [String: Int] { standIn() }
func downloadPrices() async throws -> [UInt8] { standIn() }
