import Testing
import ZooKeeper

@testable import ZooKeeperLocks
@testable import zklock

@Suite struct NestedQueueTests {
    private enum Contender {
        case enclosing(Claim)
        case other(Claim)
        case reserve(Int)
        /// The nested run's own request for one permit.
        case nested
    }

    private func blocks(_ claim: Claim, permits: Int? = nil, _ contenders: Contender...) throws -> Bool {
        var snapshot = QueueSnapshot(path: try NodePath("/l"), permits: permits)
        var enclosing: Set<Substring> = []
        for (index, contender) in contenders.enumerated() {
            let (claim, session): (Claim, Int64) =
                switch contender {
                case .enclosing(let claim), .other(let claim): (claim, 5)
                case .reserve(let count): (.permits(count), 0)
                case .nested: (.permits(1), 7)
                }
            let text = ContenderName.prefix(uuid: "7f3c0a52-1111-2222-3333-444455556666", claim: claim)
            let name = try #require(ContenderName("\(text)000000000\(index)"))
            let stat = Stat(czxid: 1, ephemeralOwner: session)
            snapshot.entries.append(QueueEntry(name, at: try NodePath("/l/\(name.string)"), stat, data: nil))
            if case .enclosing = contender { enclosing.insert(name.string[...]) }
        }
        return NestedQueue(snapshot, enclosing: enclosing).blocks(claim, of: 7)
    }

    @Test func onlyPermitsOfEnclosingRunsAndTheReserveBlock() throws {
        let one = Claim.permits(1)
        #expect(try blocks(one, permits: 2, .enclosing(one), .enclosing(one)))
        #expect(try blocks(one, permits: 3, .reserve(2), .enclosing(one)))
        #expect(try !blocks(one, permits: 3, .reserve(1), .enclosing(one)))
        #expect(try !blocks(one, permits: 2, .enclosing(one), .other(one), .other(one)))
        #expect(try !blocks(one, permits: 2, .other(.permits(2))))
    }

    @Test func waiterThatNeedsEnclosingPermitsBlocksOnlyIfItIsAhead() throws {
        let one = Claim.permits(1)
        #expect(try blocks(one, permits: 3, .enclosing(one), .other(.permits(3)), .nested))
        #expect(try !blocks(one, permits: 3, .enclosing(one), .other(.permits(2)), .nested, .other(.permits(3))))
    }

    @Test func readerIsBlockedByAnEnclosingOrWaitingWriter() throws {
        #expect(try !blocks(.read, .enclosing(.read), .other(.read)))
        #expect(try blocks(.read, .enclosing(.read), .other(.write)))
        #expect(try blocks(.read, .enclosing(.exclusive)))
        #expect(try blocks(.exclusive, .enclosing(.read)))
    }
}
