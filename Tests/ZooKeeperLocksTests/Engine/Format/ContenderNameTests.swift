import Testing
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite struct ContenderNameTests {
    @Test(arguments: [Claim.exclusive, .read, .write, .permits(ContenderName.maximumPermits)])
    func maximumLengthIsThatOfTheLongestNamingScheme(claim: Claim) {
        let lengths = [ContenderNaming.curator, .kazoo].map {
            ContenderName.prefix(uuid: $0.identifier(RandomUUID.next()), claim: claim, naming: $0).utf8.count + 10
        }
        #expect(lengths.max() == ContenderName.maximumLength(for: claim))
    }

    @Test(
        arguments: [
            ("_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000000", 0),
            ("_c_7f3c0a52-1111-2222-3333-444455556666-lock-2147483647", Int32.max),
            ("_c_7f3c0a52-1111-2222-3333-444455556666-lock--2147483648", Int32.min),
            ("_c_7f3c0a52-1111-2222-3333-444455556666-lock--000000001", -1),
            // go-zookeeper and kazoo
            ("_c_7f3c0a52111122223333444455556666-lock-0000000012", 12),
            ("7f3c0a52111122223333444455556666__lock__0000000012", 12),
            ("7f3c0a52111122223333444455556666__lock__-000000001", -1),
            ("7f3c0a52111122223333444455556666__rlock__0000000012", 12),
            // A subclass of kazoo's lock that uses names which Curator recognizes.
            ("7f3c0a52111122223333444455556666-lock-0000000012", 12),
            ("7f3c0a52111122223333444455556666-__WRIT__0000000012", 12),
            // The semaphore, reader and writer names that this library has written under each naming scheme.
            ("_c_7f3c0a52-1111-2222-3333-444455556666-permits-3-0000000012", 12),
            ("_c_7f3c0a52-1111-2222-3333-444455556666-__READ__0000000012", 12),
            ("_c_7f3c0a52-1111-2222-3333-444455556666-__WRIT__-000000001", -1),
            ("_c_7f3c0a52111122223333444455556666-__READ__0000000012", 12),
            ("_c_7f3c0a52111122223333444455556666-__WRIT__0000000012", 12),
        ] as [(String, Int32)])
    func contenderNamesAreParsed(name: String, sequence: Int32) {
        #expect(ContenderName(name)?.sequence.rawValue == sequence)
    }

    /// An application may create such children under a lock's path, and the lock must not wait for them.
    @Test(arguments: [
        "", "config", "x-0000000001", "-0000000001", "0000000001", "lock-", "lock-0000000003", "block-0000000000",
        "clock-0000000000", "dag__lock__0000000000", "__lock__0000000000", "my__rlock__0000000000",
        "zz-lock-0000000001",
        // The identifier is invalid, or other text separates it from the marker.
        "_c_7f3c-lock-0000000000", "_c_lock-0000000000", "_c_7f3c0a52-1111-2222-3333-44445555666g-lock-0000000000",
        "_c_7f3c0a52-1111-2222-3333-444455556666-clock-0000000000",
        "_c_7f3c0a52-1111-2222-3333-444455556666-my-lock-0000000000",
        "_c_7f3c0a52-1111-2222-3333-444455556666lock-0000000000",
        "_c_7f3c0a52-1111-2222-3333-444455556666-latch-0000000000",
        "_c_7f3c0a5211112222333344445555666600-lock-0000000000",
        "x7f3c0a52111122223333444455556666__lock__0000000000",
        "7f3c0a52111122223333444455556666__dag__lock__0000000000",
        "7f3c0a52-1111-2222-3333-444455556666__lock__0000000000",
        // The server never produces these sequence numbers.
        "_c_7f3c0a52-1111-2222-3333-444455556666-lock-", "_c_7f3c0a52-1111-2222-3333-444455556666-lock-1",
        "_c_7f3c0a52-1111-2222-3333-444455556666-lock-000000001",
        "_c_7f3c0a52-1111-2222-3333-444455556666-lock-00000000001",
        "_c_7f3c0a52-1111-2222-3333-444455556666-lock-9999999999",
        "_c_7f3c0a52-1111-2222-3333-444455556666-lock-000000000x",
        "_c_7f3c0a52-1111-2222-3333-444455556666-lock--99999999999",
        "_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000001x",
    ])
    func otherNamesAreRejected(name: String) {
        #expect(ContenderName(name) == nil)
    }

    @Test(arguments: ["7f3c0a52-1111-2222-3333-444455556666", "7f3c0a52111122223333444455556666"])
    func identifierAcceptsOnlyHexadecimalDigits(identifier: String) throws {
        for position in identifier.utf8.indices where identifier.utf8[position] != UInt8(ascii: "-") {
            for byte in 1...UInt8(0x7F) {
                var text = identifier
                text.replaceSubrange(position...position, with: String(UnicodeScalar(byte)))
                let isContender = ContenderName("_c_\(text)-lock-0000000003") != nil
                #expect(isContender == Character(UnicodeScalar(byte)).isHexDigit, "\(text)")
            }
            #expect(ContenderName("_c_\(identifier.dropLast(2))é-lock-0000000003") == nil)
        }
    }

    @Test func orderFollowsTheNumberNotTheText() throws {
        let first = try #require(ContenderName("_c_ffffffff111122223333444455556666-lock-0000000009"))
        let second = try #require(ContenderName("_c_00000000111122223333444455556666-lock-0000000010"))
        #expect(first.precedes(second))
        #expect(!second.precedes(first))
    }

    @Test(arguments: [(Int32.max, Int32.min), (0, 1), (0, -1), (Int32.max - 5, Int32.min + 5)])
    func negativeNumbersComeLast(earlier: Int32, later: Int32) {
        #expect(SequenceNumber(rawValue: earlier).precedes(SequenceNumber(rawValue: later)))
        #expect(!SequenceNumber(rawValue: later).precedes(SequenceNumber(rawValue: earlier)))
    }

    @Test func randomInputDoesNotCrashParser() {
        var generator = SeededGenerator(seed: 42)
        let pieces = [
            "lock-", "__lock__", "-permits-", "-", "0", "9", "é", "2147483648", "0000000000", "\u{0}", "_c_", "/",
            "_c_7f3c0a52-1111-2222-3333-444455556666", "_c_7f3c0a52-1111-2222-3333-444455556666-lock-",
        ]
        var count = 0
        for _ in 0..<20_000 {
            let length = Int.random(in: 0...8, using: &generator)
            let name = (0..<length).map { _ in pieces.randomElement(using: &generator) ?? "" }.joined()
            guard let contender = ContenderName(name) else { continue }
            #expect(contender.string == name)
            count += 1
        }
        #expect(count > 0)
    }
}
