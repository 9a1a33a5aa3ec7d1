import Testing

@testable import ZooKeeperLocks

@Suite struct QueuePolicyTests {
    private static let uuid = "7f3c0a52-1111-2222-3333-444455556666"

    private func name(_ number: Int, _ claim: Claim, uuid: String = "11111111-0000-0000-0000-000000000000") -> String {
        let digits = String(number)
        return ContenderName.prefix(uuid: uuid, claim: claim) + String(repeating: "0", count: 10 - digits.count)
            + digits
    }

    /// Returns the view of a contender that is queued behind contenders with the given `claims`.
    private func view(_ policy: QueuePolicy, behind claims: [Claim], followedBy: Claim? = nil) -> QueueView? {
        let own = name(claims.count, policy.claim, uuid: Self.uuid)
        var names = claims.enumerated().map { name($0.offset, $0.element) } + [own]
        if let followedBy { names.append(name(claims.count + 1, followedBy)) }
        return QueueView(QueueListing(names.reversed()), own: ContenderName(own), policy: policy)
    }

    // MARK: Readers and writers

    @Test func aReaderWaitsForTheNearestWriter() throws {
        #expect(view(.read, behind: [])?.grantCondition == .now)
        #expect(view(.read, behind: [.read, .read])?.grantCondition == .now)
        let one = try #require(view(.read, behind: [.write, .read, .read]))
        #expect(one.grantCondition == .afterPredecessor(isHead: true))
        #expect(one.predecessor?.string == name(0, .write))
        let two = try #require(view(.read, behind: [.write, .read, .exclusive, .read]))
        #expect(two.grantCondition == .afterPredecessor(isHead: false))
        #expect(two.predecessor?.string == name(2, .exclusive))
        #expect(two.secondPredecessor?.string == name(0, .write))
    }

    @Test func writerWaitsForAllContendersAhead() throws {
        #expect(view(.write, behind: [])?.grantCondition == .now)
        let one = try #require(view(.write, behind: [.read]))
        #expect(one.grantCondition == .afterPredecessor(isHead: true))
        let some = try #require(view(.write, behind: [.read, .read, .read]))
        #expect(some.grantCondition == .afterPredecessor(isHead: true))
        #expect(some.predecessor?.string == name(2, .read))
        #expect(some.earlierReaders.map(\.string) == [name(0, .read), name(1, .read)])
        #expect(some.secondPredecessor == nil)
    }

    @Test func writerBehindReadersNeedsTheRecordOfThePreviousWriter() throws {
        let behind = try #require(view(.write, behind: [.read, .write, .read, .read]))
        #expect(behind.grantCondition == .afterPredecessor(isHead: false))
        #expect(behind.earlierReaders.map(\.string) == [name(2, .read)])
        #expect(behind.secondPredecessor?.string == name(1, .write))
        #expect(behind.requiredLastHead == behind.secondPredecessor)
    }

    @Test func writerBehindTooManyReadersWatchesOnlyTheLast() throws {
        let readers = [Claim](repeating: .read, count: QueueView.maximumWatchedReaders)
        #expect(view(.write, behind: readers)?.grantCondition == .afterPredecessor(isHead: true))
        let behind = try #require(view(.write, behind: readers + [.read]))
        #expect(behind.grantCondition == .afterPredecessor(isHead: false))
        #expect(behind.earlierReaders.isEmpty && behind.secondPredecessor == nil)
    }

    /// The writer may have downgraded to a reader at the same position.
    @Test(arguments: [QueuePolicy.write, .exclusive]) func deletionOfWriterDoesNotImplyGrant(policy: QueuePolicy) {
        #expect(view(policy, behind: [.write])?.grantCondition == .afterPredecessor(isHead: false))
        #expect(view(policy, behind: [.exclusive])?.grantCondition == .afterPredecessor(isHead: true))
    }

    /// The writer may downgrade, so its deletion leaves a reader ahead of the predecessor.
    @Test func deletionOfAWriterAheadOfThePredecessorDoesNotMakeThatTheHead() {
        #expect(view(.exclusive, behind: [.write, .exclusive])?.requiredLastHead?.string == name(0, .write))
        #expect(view(.exclusive, behind: [.exclusive, .exclusive]).map { $0.requiredLastHead == nil } == true)
    }

    /// Otherwise the writer would become a known head, whose deletion in a downgrade would grant the lock.
    @Test(arguments: [QueuePolicy.write, .exclusive]) func onlyAWritersOwnRecordShowsThatItHasLeft(policy: QueuePolicy)
        throws
    {
        let behind = try #require(view(policy, behind: [.exclusive, .write]))
        #expect(behind.secondPredecessor == behind.predecessor && behind.requiredLastHead == behind.predecessor)
        #expect(view(policy, behind: [.exclusive, .exclusive])?.secondPredecessor?.string == name(0, .exclusive))
    }

    // MARK: Permits

    @Test func permitsAreCountedInOrder() {
        func condition(_ own: Int, behind counts: [Int]) -> QueueView.GrantCondition? {
            view(.permits(own, of: 3), behind: counts.map { .permits($0) })?.grantCondition
        }
        #expect(condition(3, behind: []) == .now)
        #expect(condition(1, behind: [1, 1]) == .now)
        #expect(condition(1, behind: [1, 1, 1]) == .afterEnoughReleases)
        #expect(condition(2, behind: [1, 1]) == .afterEnoughReleases)
        #expect(condition(1, behind: [1, 1, 1, 1]) == .afterPredecessor(isHead: false))
        // One permit is free, but it is reserved for the waiter ahead.
        #expect(condition(1, behind: [1, 1, 2]) == .afterPredecessor(isHead: false))
        // A contender that is not a semaphore's needs exclusive access.
        #expect(view(.permits(1, of: 3), behind: [.exclusive])?.grantCondition == .afterEnoughReleases)
        #expect(
            view(.permits(1, of: 3), behind: [.permits(1), .exclusive])?.grantCondition
                == .afterPredecessor(isHead: false))
        #expect(view(.exclusive, behind: [.permits(1)])?.grantCondition == .afterPredecessor(isHead: true))
    }

    @Test func viewDetectsFollowers() {
        #expect(view(.permits(1, of: 3), behind: [])?.hasFollowers == false)
        #expect(view(.permits(1, of: 3), behind: [], followedBy: .permits(1))?.hasFollowers == true)
    }

    // MARK: Names

    @Test(arguments: [
        ("_c_7f3c0a52-1111-2222-3333-444455556666-__READ__0000000012", Claim.read),
        ("_c_7f3c0a52-1111-2222-3333-444455556666-__WRIT__0000000012", .write),
        ("7f3c0a52111122223333444455556666__rlock__0000000012", .read),
        ("7f3c0a52111122223333444455556666__lock__0000000012", .exclusive),
        ("_c_7f3c0a52-1111-2222-3333-444455556666-permits-7-0000000012", .permits(7)),
        ("_c_7f3c0a52-1111-2222-3333-444455556666-permits-99999999--2147483648", .permits(99_999_999)),
    ]) func claimIsParsedFromName(text: String, claim: Claim) {
        #expect(ContenderName(text)?.claim == claim)
    }

    @Test(arguments: [
        "_c_7f3c0a52-1111-2222-3333-444455556666-permits-0-0000000012",
        "_c_7f3c0a52-1111-2222-3333-444455556666-permits--0000000012",
        "_c_7f3c0a52-1111-2222-3333-444455556666-permits-123456789-0000000012",
        "_c_7f3c0a52-1111-2222-3333-444455556666-permit-1-0000000012",
        "_c_7f3c0a52-1111-2222-3333-444455556666-__READ_0000000012",
        "_c_7f3c0a52-1111-2222-3333-444455556666-1-0000000012", "-0000000012",
    ]) func malformedClaimsAreRejected(text: String) {
        #expect(ContenderName(text) == nil)
    }

    @Test func downgradedNameKeepsWritersSequenceNumber() {
        let writer = ContenderName("_c_7f3c0a52-1111-2222-3333-444455556666-__WRIT__-000000007")
        #expect(writer?.downgraded == "_c_7f3c0a52-1111-2222-3333-444455556666-__READ__-000000007")
        #expect(ContenderName("_c_7f3c0a52-1111-2222-3333-444455556666-__READ__0000000007")?.downgraded == nil)
        #expect(ContenderName("_c_7f3c0a52-1111-2222-3333-444455556666-lock-0000000007")?.downgraded == nil)
    }

    @Test func nameBelongsOnlyToItsOwnUUID() {
        for naming in ContenderNaming.allCases {
            let uuid = naming.identifier(Self.uuid)
            for claim in [Claim.exclusive, .read, .write, .permits(3)] {
                let name = ContenderName(
                    ContenderName.prefix(uuid: uuid, claim: claim, naming: naming) + "0000000001")
                #expect(name?.belongs(to: uuid) == true, "\(naming) \(claim)")
                #expect(name?.belongs(to: String(uuid.dropLast())) == false)
                #expect(name?.belongs(to: naming.identifier("00000000-1111-2222-3333-444455556666")) == false)
            }
        }
    }

    @Test func semaphoreParentDataStoresPermitCount() {
        #expect(ParentData(ParentData.semaphore(7)) == .ours(lastHead: nil, permits: 7))
        #expect(ParentData(ParentData.semaphore(7)).permits == 7)
        #expect(ParentData(ParentData.empty).permits == nil)
        #expect(ParentData([]).permits == nil)
    }
}
