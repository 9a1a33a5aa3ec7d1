import NIOCore
import Testing

@testable import ZooKeeperFaultKit

@Suite struct ProtocolParserTests {
    private var conversation = ProtocolParser()

    private func frame(_ numbers: Int32..., padding: Int = 0) -> ByteBuffer {
        var buffer = ByteBuffer()
        buffer.writeInteger(Int32(numbers.count * 4 + padding))
        for number in numbers { buffer.writeInteger(number) }
        buffer.writeRepeatingByte(0, count: padding)
        return buffer
    }

    private func joined(_ buffers: ByteBuffer...) -> ByteBuffer {
        buffers.reduce(into: ByteBuffer()) { $0.writeImmutableBuffer($1) }
    }

    private mutating func handshake() {
        conversation.request(frame(0, padding: 40))
        let pieces = conversation.reply(frame(0, padding: 33))
        #expect(pieces == [.init(bytes: frame(0, padding: 33), kind: .housekeeping)])
    }

    @Test mutating func delayedResponsesAfterALargeOneKeepOnlySmallBuffers() {
        handshake()
        #expect(conversation.reply(frame(-1, padding: 900_000)).count == 1)
        let delayed = (0..<100).flatMap { _ in conversation.reply(frame(-1, padding: 80)) }
        #expect(delayed.map(\.bytes) == Array(repeating: frame(-1, padding: 80), count: 100))
        #expect(delayed.map(\.bytes.storageCapacity).reduce(0, +) < 100_000)
    }

    @Test mutating func `A reply is matched to its request by xid`() {
        handshake()
        conversation.request(joined(frame(100, 15, padding: 30), frame(101, 12)))
        let pieces = conversation.reply(joined(frame(100, 0, 9, 0), frame(101, 0, 9, 0, padding: 5)))
        #expect(pieces.map(\.kind) == [.reply(.create2), .reply(.getChildren2)])
        #expect(pieces.map(\.bytes) == [frame(100, 0, 9, 0), frame(101, 0, 9, 0, padding: 5)])
    }

    @Test(arguments: [
        (Int32(-1), ProtocolParser.Kind.watchEvent), (-2, .housekeeping), (-4, .housekeeping), (-8, .housekeeping),
    ])
    mutating func `Frames with reserved xids are not counted as replies`(xid: Int32, kind: ProtocolParser.Kind) {
        handshake()
        if xid != -1 { conversation.request(frame(xid, 11)) }
        let pieces = conversation.reply(frame(xid, 0, 0, 0))
        #expect(pieces.map(\.kind) == [kind])
    }

    @Test mutating func `Frames may arrive byte by byte`() {
        handshake()
        for byte in frame(7, 2, padding: 3).readableBytesView { conversation.request(ByteBuffer(bytes: [byte])) }
        let reply = frame(7, 0, 1, 0)
        var pieces: [ProtocolParser.Frame] = []
        for byte in reply.readableBytesView { pieces += conversation.reply(ByteBuffer(bytes: [byte])) }
        #expect(pieces == [.init(bytes: reply, kind: .reply(.delete))])
    }

    @Test mutating func `A partial frame is buffered and returned at the end of the stream`() {
        handshake()
        conversation.request(frame(7, 2))
        let half = ByteBuffer(bytes: [0, 0, 0, 16, 0, 0])
        #expect(conversation.reply(half) == [])
        #expect(conversation.replyEnded() == [.init(bytes: half, kind: .unrecognized)])
        #expect(conversation.replyEnded() == [])
    }

    @Test mutating func `An xid can be reused after its reply`() {
        handshake()
        for opcode in [Opcode.create, .delete] {
            conversation.request(frame(7, opcode.rawValue))
            #expect(conversation.reply(frame(7, 0, 1, 0)).map(\.kind) == [.reply(opcode)])
        }
        // This reply has no matching request.
        #expect(conversation.reply(frame(7, 0, 1, 0)).map(\.kind) == [.unrecognized])
    }

    @Test mutating func `A four-letter command and its response pass through unchanged`() {
        conversation.request(ByteBuffer(string: "srvr"))
        let first = ByteBuffer(bytes: [0, 0])
        let second = ByteBuffer(string: "Zookeeper version")
        #expect(conversation.reply(first) == [.init(bytes: first, kind: .unrecognized)])
        #expect(conversation.reply(second) == [.init(bytes: second, kind: .unrecognized)])
    }

    @Test(arguments: [Int32(-1), .min, .max, 64 << 20 + 1])
    mutating func `An invalid frame length disables parsing for the rest of the stream`(length: Int32) {
        handshake()
        conversation.request(frame(7, 2))
        var nonsense = ByteBuffer()
        nonsense.writeInteger(length)
        nonsense.writeString("rest")
        let pieces = conversation.reply(joined(frame(7, 0, 1, 0), nonsense))
        #expect(pieces.map(\.kind) == [.reply(.delete), .unrecognized])
        #expect(pieces.last?.bytes == nonsense)
        #expect(conversation.reply(nonsense).map(\.bytes) == [nonsense])
    }

    @Test mutating func `Frames too short to contain an xid pass through`() {
        handshake()
        conversation.request(joined(frame(), frame(3), ByteBuffer(bytes: [0, 0, 0, 2, 1, 1])))
        let pieces = conversation.reply(joined(frame(), ByteBuffer(bytes: [0, 0, 0, 1, 9])))
        #expect(pieces.map(\.kind) == [.unrecognized, .unrecognized])
        #expect(pieces.map(\.bytes.readableBytes) == [4, 5])
    }

    @Test func `A countdown counts only replies with the given opcode`() {
        var any = ReplyCountdown(ReplyDrop(), number: 3, opcode: nil)
        let all = [Opcode.create2, .getData, .delete].map { any.countReply(to: $0) }
        #expect(all == [false, false, true])
        var second = ReplyCountdown(ReplyDrop(), number: 2, opcode: .delete)
        let some = [Opcode.delete, .getData, .create2, .delete].map { second.countReply(to: $0) }
        #expect(some == [false, false, false, true])
        var first = ReplyCountdown(ReplyDrop(), number: 0, opcode: nil)
        let isFirst = first.countReply(to: .exists)
        #expect(isFirst)
    }
}
