import ZooKeeper

/// Chooses which items to request next. Items are requested in order, skipping those that are known to be held.
///
/// The items in flight never exceed the number that is still needed, so no surplus item ever has to be released. They
/// are requested in *groups*, each of which is one transaction and fails as a whole. Groups shrink after repeated
/// failures, down to single items, so that a worker far from the servers still gets some. If many items are delayed by
/// held ones, a single listing reveals which others are held too. The listing is only a hint that saves requests.
struct ClaimRound: Sendable {
    struct Group: Hashable, Sendable {
        var indices: [Int]
        /// How often groups had shrunk when this one was formed.
        fileprivate var level: Int
    }

    enum Step: Hashable, Sendable {
        case claim(Group)
        /// List the items that are currently claimed.
        case list
    }

    /// The item that has made a group fail.
    enum Cause {
        case held(Int)
        /// It has a record, or needs requests of its own for another reason.
        case unfinished(Int)
    }

    /// The maximum number of items in flight.
    static let maximumInFlight = 256
    /// The number of items that must be found held, or be delayed by a held one, before a listing is worthwhile.
    static let listingThreshold = 16
    /// After this many items have been obtained without a failure, groups have their first size again.
    private static let recoveryCount: Int = 128
    /// With this many held items, the failed groups cost more than the others save.
    private static let contentionThreshold: Int = 4
    private static let levelOfSingleItems: Int = 8

    private let names: [String]
    private let firstGroupSize: Int
    private var wanted: Int
    private var nextIndex = 0
    /// The items to request again, with the earliest last.
    private var repeated: [Int] = []
    /// The items that are known to be held. They are stored as paths so that they are compared by their bytes.
    private var knownHeld: Set<NodePath> = []
    private var delayedSinceListing: Int = 0
    private var isListing = false
    private var level: Int
    private var takenCount: Int = 0
    private var obtainedSinceFailure: Int = 0
    private(set) var inFlight: Set<Int> = []
    private(set) var obtained: [Int] = []

    /// - Parameter wasContended: Whether the previous round ``isContended``, so that groups would probably only fail.
    init(_ names: [String], wanted: Int, maximumGroupSize: Int, wasContended: Bool = false) {
        level = wasContended ? Self.levelOfSingleItems : 0
        self.names = names
        self.wanted = wanted
        firstGroupSize = min(maximumGroupSize, wanted, names.count)
    }

    /// Whether no request is in flight and no more items need to be requested.
    var isFinished: Bool { inFlight.isEmpty && !isListing && (obtained.count >= wanted || candidateCount == 0) }

    var isContended: Bool { takenCount >= Self.contentionThreshold }

    private var candidateCount: Int { repeated.count + names.count - nextIndex }

    /// The second try keeps the size, and each further one has a quarter.
    private var groupSize: Int { max(1, firstGroupSize >> (2 * max(0, level - 1))) }

    /// Returns the next step, or `nil` if the round is waiting for a response or has finished.
    mutating func next() -> Step? {
        let room = min(Self.maximumInFlight, wanted - obtained.count) - inFlight.count
        guard !isListing, room > 0 else { return nil }
        if delayedSinceListing >= Self.listingThreshold, candidateCount >= Self.listingThreshold {
            isListing = true
            return .list
        }
        var indices: [Int] = []
        while indices.count < min(room, groupSize), let index = takeCandidate() {
            if knownHeld.isEmpty || !knownHeld.contains(NodePath(unchecked: names[index])) { indices.append(index) }
        }
        inFlight.formUnion(indices)
        return indices.isEmpty ? nil : .claim(Group(indices: indices, level: level))
    }

    private mutating func takeCandidate() -> Int? {
        if let index = repeated.popLast() { return index }
        guard nextIndex < names.count else { return nil }
        nextIndex += 1
        return nextIndex - 1
    }

    mutating func recordObtained(_ index: Int) {
        inFlight.remove(index)
        obtained.append(index)
        obtainedSinceFailure += 1
        if obtainedSinceFailure == Self.recoveryCount { level = 0 }
    }

    mutating func recordTaken(_ index: Int) {
        inFlight.remove(index)
        takenCount += 1
        delayedSinceListing += 1
    }

    /// Records that the transaction of a group has certainly failed, so that its items are requested again.
    ///
    /// The item that a `cause` names stays in flight by itself.
    mutating func recordFailure(of group: Group, because cause: Cause? = nil) {
        var others = group.indices
        level = max(level, group.level + 1)
        obtainedSinceFailure = 0
        // A single such item is not worth more than a second try.
        let isRepeated = group.level > 0
        switch cause {
        case .held(let index):
            others.removeAll { $0 == index }
            if isRepeated { delayedSinceListing += others.count }
        case .unfinished(let index):
            others.removeAll { $0 == index }
            // A crash leaves a whole batch unfinished, of which each failure reveals only one item.
            if isRepeated { level = Self.levelOfSingleItems }
        case nil: break
        }
        requestAgain(others)
    }

    /// Records that the session has no room for an item. The round then wants only as many as have found room.
    mutating func recordLackOfRoom(for index: Int) {
        requestAgain([index])
        wanted = obtained.count + inFlight.count
    }

    private mutating func requestAgain(_ indices: [Int]) {
        inFlight.subtract(indices)
        repeated += indices
        repeated.sort(by: >)
    }

    /// - Parameter names: The items that are currently claimed, or `nil` if the listing failed.
    mutating func recordListing(_ names: [String]?) {
        isListing = false
        delayedSinceListing = 0
        knownHeld = Set((names ?? []).map { NodePath(unchecked: $0) })
    }
}
