import TestSupport
import Testing

@testable import ZooKeeperTestKit

@Suite struct PortReservationTests {
    @Test func `Candidate ports lie outside the ephemeral range`() {
        #expect(PortReservation.candidates(outside: 32_768...60_999) == 10_000...32_767)
        #expect(PortReservation.candidates(outside: 10_500...40_000) == 40_001...65_535)
        #expect(PortReservation.candidates(outside: 1024...65_535) == 10_000...65_535)
        #expect(PortReservation.candidates(outside: 0...65_535) == 10_000...65_535)
    }

    @Test func `A port cannot be reserved again until it is released`() async throws {
        var first: PortReservation? = try PortReservation.any()
        let port = try #require(first).port
        #expect(PortReservation(port: port) == nil)
        first = nil
        // A child process that is being spawned briefly holds a copy of the socket.
        try await waitUntil(within: .seconds(30)) { PortReservation(port: port) != nil }
    }

    @Test func `Reservations get distinct ports`() throws {
        let reservations = try (0..<100).map { _ in try PortReservation.any() }
        #expect(Set(reservations.map(\.port)).count == 100)
    }

    @Test(arguments: [-1, 0, 65_536, 1_000_000]) func `An invalid port number cannot be reserved`(number: Int) {
        #expect(PortReservation(port: number) == nil)
    }

    @Test func `A reserved port refuses connections immediately`() async throws {
        let reservation = try PortReservation.any()
        let error = await #expect(throws: TestKitError.self) {
            try await FourLetterWord("ruok").send(toPort: reservation.port, timeout: .seconds(30))
        }
        #expect(error?.code == .noAnswer)
        #expect(error?.message.contains("refused") == true)
    }

    @Test(arguments: ["", "ruo", "ruok\n", "ru k", "r\u{fc}k", "ruokk"])
    func `A command that is not four ASCII letters is rejected`(word: String) {
        #expect(throws: TestKitError.self) { try FourLetterWord(word) }
    }
}
