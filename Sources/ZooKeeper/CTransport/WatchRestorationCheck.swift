#if canImport(Glibc) && (CTransport || !NIOTransport)
import _ZooKeeperMutex

/// Finds the response to the packet that restores the watches, in the first bytes of a connection. It is a pure value.
///
/// The C client discards that response. If the server has throttled the packet, no watch would ever fire.
struct WatchRestorationCheck: Sendable {
    enum Outcome { case pending, passed, rejected }

    /// A response begins with its length, its request number, a zxid and a status.
    private static let headerLength: Int = 20
    private static let eventNumber: Int32 = -1
    private static let credentialNumber: Int32 = -4
    private static let restorationNumber: Int32 = -8

    private(set) var outcome: Outcome = .pending
    private var isHandshake: Bool = true
    private var header: [UInt8] = []
    /// The number of bytes until the next header.
    private var remainingCount: Int = 0

    mutating func receive(_ bytes: some Collection<UInt8>) {
        var rest = bytes[...]
        while outcome == .pending, !rest.isEmpty {
            let skippedCount = min(remainingCount, rest.count)
            remainingCount -= skippedCount
            rest = rest.dropFirst(skippedCount)
            let part = rest.prefix(Self.headerLength - header.count)
            header += part
            rest = rest.dropFirst(part.count)
            if header.count == Self.headerLength { finishHeader() }
        }
    }

    private mutating func finishHeader() {
        let lengthInHeader = Self.headerLength - 4
        let number = header.integer(at: 4)
        let status = header.integer(at: 16)
        remainingCount = max(0, Int(header.integer(at: 0)) - lengthInHeader)
        header = []
        // The first packet is the response to the handshake, which has no request number or status.
        if exchange(&isHandshake, with: false) { return }
        switch number {
        case Self.eventNumber, Self.credentialNumber: break
        case Self.restorationNumber: outcome = status == 0 ? .passed : .rejected
        // Responses arrive in order, so there were no watches to restore.
        default: outcome = .passed
        }
    }
}
#endif
