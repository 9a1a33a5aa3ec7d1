import Glibc
import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

@Suite(.startsIdleServers) struct ServerQueryTests {
    @Test func silentAddressIsBypassedAndReported() async throws {
        let (full, unused) = (try PortReservation.any(), try PortReservation.any())
        let listener = try #require(full.listen(backlog: 0))
        defer { close(listener) }
        let (silent, refusing) = ("127.0.0.1:\(full.port)", "127.0.0.1:\(unused.port)")
        // Once the listener's queue is full, the kernel drops further connection requests.
        let filler = try StreamSocket(connectingTo: silent)
        defer { withExtendedLifetime((filler, full, unused)) {} }
        try filler.wait(forWriting: true, until: .now + .seconds(60), whileOpen: nil)

        let addresses = [silent, refusing, "127.0.0.1:\(try await SharedServer.server.value.port)"]
        let result = Promise<(text: String?, silent: [[String]])>()
        DetachedThread.start("query") {
            let response = try? ServerQuery.send(
                Array("srvr".utf8), to: addresses, limit: 9, deadline: .now + .seconds(60), makeEngine: { nil })
            let lists = [addresses, addresses.reversed(), [silent, refusing]]
            result.resolve(
                (response?.text, lists.map { ServerQuery.silentAddresses(among: $0, timeout: .seconds(2)) }))
        }
        let found = await result.value()
        #expect(found.text == "Zookeeper")
        #expect(found.silent == [[silent], [silent], []])
    }

    @Test func addressFamiliesAlternate() {
        let addresses = ["::1:1", "::1:2", "::1:3", "127.0.0.1:1"]
        #expect(BlockingRace.alternatingFamilies(addresses) == ["::1:1", "127.0.0.1:1", "::1:2", "::1:3"])
    }
}
