#if NIOTransport
import NIOCore
import Testing
import ZooKeeperTestKit

@testable import ZooKeeper

@Suite struct DecoderPropertyTests {
    private func play(_ bytes: [UInt8], inPiecesOfAtMost size: Int, _ random: inout SeededGenerator) -> ScriptedSession
    {
        var session = ScriptedSession()
        session.receive(ByteBuffer(bytes: ServerPacket.handshake()))
        var rest = ByteBuffer(bytes: bytes)
        while let piece = rest.readSlice(length: min(max(1, rest.readableBytes), .random(in: 1...size, using: &random)))
        {
            session.receive(piece)
        }
        return session
    }

    @Test(arguments: 0..<20 as Range<UInt64>) func responsesAreDecodedHoweverTheBytesAreSplit(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        let session = play(ServerPacket.conversation, inPiecesOfAtMost: 1 << Int(seed % 10), &random)
        let stat = Stat(
            czxid: 1, mzxid: 2, pzxid: 11, ctime: 3, mtime: 4, version: 5, cversion: 6, aversion: 7, ephemeralOwner: 8,
            dataLength: 9, numChildren: 10)
        let results: [Transaction.Result] = [
            .created(ScriptedSession.path), .created(NodePath(unchecked: "/lock0000000002")), .set(stat), .checked,
            .deleted,
        ]
        let replies: [Reply] = [
            .created(NodePath(unchecked: "/lock0000000001"), stat), .data([1, 2], stat), .stat(stat),
            .children(["a", "é"], stat), .stat(stat), .acl([.open], stat), .done, .done, .committed(results),
        ]
        var expected: [ProtocolMachine.Event] = [.connected(sessionID: 7, timeout: .seconds(12))]
        expected += replies.enumerated().map { .completed(RequestID(key: UInt64($0)), .success($1)) }
        expected += [3, 1, 2].map { .fired(WatchID(key: $0), .deleted) }
        expected.append(.completed(RequestID(key: 9), .success(.done)))
        #expect(session.events == expected)
    }

    @Test(arguments: 0..<10 as Range<UInt64>) func damagedResponsesCompleteEachRequestExactlyOnce(seed: UInt64) {
        var (random, failures) = (SeededGenerator(seed: seed), 0)
        let extremes = [-1, -2, 0, Int(Int32.max), Int(Int32.min), 1 << 26].map(ServerPacket.int)
        for round in 0..<300 {
            var bytes = ServerPacket.conversation
            for _ in 0...Int.random(in: 0..<3, using: &random) {
                let index = Int.random(in: 0..<bytes.count - 4, using: &random)
                switch Int.random(in: 0..<3, using: &random) {
                case 0: bytes[index] = .random(in: 0...255, using: &random)
                case 1: bytes.replaceSubrange(index..<index + 4, with: extremes.randomElement(using: &random) ?? [])
                default: bytes.remove(at: index)
                }
            }
            var session = play(bytes, inPiecesOfAtMost: 400, &random)
            if session.hasFailed { failures += 1 }
            let violation = session.finish()
            #expect(violation == nil, "round \(round)")
        }
        #expect((1..<300).contains(failures), "the damage should sometimes, but not always, be detected")
    }

    @Test func listThatIsLongerThanItsPacketIsRejectedBeforeItIsAllocated() {
        var packet = ByteBuffer(bytes: ServerPacket.int(Int(Int32.max)) + ServerPacket.stat)
        let request = PendingRequest(.children(.root, watch: nil), xid: 1, id: RequestID(key: 0))
        #expect(throws: MalformedPacket.self) { try packet.readReply(to: request, in: Chroot()) }
    }

    @Test func oversizedResponseFailsOnlyItsRequestAndIsNotStored() {
        var session = ScriptedSession()
        session.receive(ByteBuffer(bytes: ServerPacket.handshake()))
        let megabyte = ByteBuffer(repeating: 0, count: 1 << 20)
        let header = ServerPacket.response(xid: 1).dropFirst(4)
        session.receive(ByteBuffer(bytes: ServerPacket.int(FrameDecoder.maximumLength + header.count) + header))
        for _ in 0..<FrameDecoder.maximumLength >> 20 {
            session.receive(megabyte)
            #expect(session.machine.frames.count == 0)
        }
        session.receive(ByteBuffer(bytes: ServerPacket.response(xid: 2, status: -101)))
        let codes = session.events.compactMap {
            if case .completed(_, .failure(let error)) = $0 { error.code } else { nil }
        }
        #expect(codes == [.dataTooLarge, .noNode])
        #expect(!session.hasFailed)
    }
}
#endif
