import Foundation
import NIOCore

/// Plays the fuzzer's bytes to a session as those of a server. `Tests/Checks/fuzz` builds and runs this file.
///
/// The first byte selects SASL, whether the handshake is supplied, and the size of the pieces in which the rest arrives.
@_cdecl("LLVMFuzzerTestOneInput")
public func fuzz(_ start: UnsafePointer<UInt8>, _ count: Int) -> CInt {
    var input = ByteBuffer(bytes: UnsafeBufferPointer(start: start, count: count))
    guard let options = input.readInteger(as: UInt8.self) else { return 0 }
    var session = ScriptedSession(usesSASL: options & 1 != 0)
    if options & 2 == 0 { session.receive(ByteBuffer(bytes: ServerPacket.handshake())) }
    let size = 4096 >> (Int(options >> 2) % 13)
    while input.readableBytes > 0, let piece = input.readSlice(length: min(size, input.readableBytes)) {
        session.receive(piece)
    }
    if let violation = session.finish() { fatalError(violation) }
    return 0
}

/// Writes valid conversations to the corpus, so that the fuzzer starts beyond the framing.
@_cdecl("LLVMFuzzerInitialize")
public func writeSeeds(_: UnsafeRawPointer, _: UnsafeRawPointer) -> CInt {
    let challenges = [[1], []].flatMap { ServerPacket.response(xid: 0, ServerPacket.field($0)) }
    let seeds = [
        [0] + ServerPacket.conversation, [2] + ServerPacket.handshake(), [1] + challenges,
        [32] + ServerPacket.conversation + ServerPacket.response(xid: -4),
    ]
    for (index, seed) in seeds.enumerated() {
        guard FileManager.default.createFile(atPath: "corpus/seed-\(index)", contents: Data(seed)) else {
            fatalError("cannot write to the folder 'corpus'")
        }
    }
    return 0
}
