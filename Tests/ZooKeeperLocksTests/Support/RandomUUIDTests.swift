import Foundation
import Testing

@testable import ZooKeeperLocks

@Suite struct RandomUUIDTests {
    @Test func setsVersionAndVariantBits() {
        #expect(RandomUUID.text(0, 0) == "00000000-0000-4000-8000-000000000000")
        #expect(RandomUUID.text(.max, .max) == "ffffffff-ffff-4fff-bfff-ffffffffffff")
        #expect(RandomUUID.text(0x0123_4567_89ab_cdef, 0x0123_4567_89ab_cdef) == "01234567-89ab-4def-8123-456789abcdef")
    }

    @Test func isParsedByFoundation() throws {
        let text = RandomUUID.next()
        #expect(try #require(UUID(uuidString: text)).uuidString.lowercased() == text)
    }

    @Test func generatesDistinctValues() {
        #expect(Set((0..<1000).map { _ in RandomUUID.next() }).count == 1000)
    }

    @Test func seriesProduceDistinctValidIdentifiers() {
        var (first, second) = (RandomUUID.Series(), RandomUUID.Series())
        let uuids = (0..<5000).flatMap { _ in [first.next(), second.next()] }
        #expect(Set(uuids.map { $0.prefix(18) }).count == uuids.count)
        #expect(Set(uuids.map { $0.suffix(17) }).count == uuids.count)
        #expect(uuids.allSatisfy { ContenderName(ContenderName.prefix(uuid: $0) + "0000000001")?.uuid == $0 })
    }

    @Test func successorKeepsTheFormat() {
        #expect(RandomUUID.successor(of: "abcd-00000000000f") == "abcd-000000000010")
        #expect(RandomUUID.successor(of: "abcdffffffffffff") == "abcd000000000000")
    }
}
