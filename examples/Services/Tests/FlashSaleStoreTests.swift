import Foundation
import ExampleSupport
import Testing

@testable import flash_sale

@Suite struct FlashSaleStoreTests {
    @Test func expiredReservationCountsAsAvailableBeforeTheNextBuyerArrives() async throws {
        // The store does not connect to the servers.
        try await ExampleEnvironment.with(servers: "localhost:2181") { environment in
            try Store.prepare(
                Sale(
                    environment: environment, pieces: 3, shelves: 1, usesLock: false, check: 0, reservation: 1,
                    waitingLimit: 200))
            let store = Store(database: try environment.openDatabase())
            for (key, seconds, left) in [("expired", -1.0, 2), ("current", 3600, 1)] {
                let order = Store.Order(
                    key: key, buyer: "Ann", shelf: 0, instance: 1, state: .reserved,
                    payBy: Date().timeIntervalSince1970 + seconds)
                try await store.reserve(order, left: left, token: nil)
            }
            #expect(try await store.totals() == .init(left: 2, reserved: 1, expired: 1, paid: 0, refused: 0))
            #expect(try await store.order("expired")?.state == .lapsed)
            #expect(try await store.pay("expired")?.state == .lapsed)
            #expect(try await store.order("current")?.state == .reserved)

            #expect(try await store.count(shelf: 0, token: nil) == 2)
            #expect(try await store.totals() == .init(left: 2, reserved: 1, expired: 0, paid: 0, refused: 0))
        }
    }
}
