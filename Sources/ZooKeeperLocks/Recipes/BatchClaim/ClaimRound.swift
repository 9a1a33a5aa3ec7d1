import ZooKeeper

/// Decides which of many items to ask for next: as many at the same time as are still wanted, in order, and none that
/// is known to be taken.
///
/// Since no more requests are under way than items are wanted, there is never an item too many to give back. If many
/// items turn out to be taken, one listing shows which others are taken, too. It is only a hint, which saves requests.
struct ClaimRound: Sendable {
    enum Step: Hashable, Sendable {
        /// Ask for the item at this index.
        case claim(Int)
        /// List the items that are claimed.
        case list
    }

    /// The largest number of requests that may be under way at the same time.
    static let width = 256
    /// The number of items that have to turn out to be taken before a listing is worthwhile.
    static let enoughToList = 16

    private let names: [String]
    private let wanted: Int
    private var following = 0
    /// The items that are known to be taken. They are stored as paths, which are compared by their bytes.
    private var known: Set<NodePath> = []
    private var takenSinceListing = 0
    private var isListing = false
    private(set) var underway: Set<Int> = []
    private(set) var obtained: [Int] = []

    init(_ names: [String], wanted: Int) {
        self.names = names
        self.wanted = wanted
    }

    /// Whether nothing is under way and nothing is left to ask for.
    var isOver: Bool {
        underway.isEmpty && !isListing && (obtained.count >= wanted || following >= names.count)
    }

    /// Returns the next step; `nil` if there is something to wait for, or nothing to do.
    mutating func next() -> Step? {
        guard !isListing, underway.count < min(Self.width, wanted - obtained.count) else { return nil }
        if takenSinceListing >= Self.enoughToList, names.count - following >= Self.enoughToList {
            isListing = true
            return .list
        }
        while following < names.count {
            let index = following
            following += 1
            guard !known.contains(NodePath(unchecked: names[index])) else { continue }
            underway.insert(index)
            return .claim(index)
        }
        return nil
    }

    mutating func wasObtained(_ index: Int) {
        underway.remove(index)
        obtained.append(index)
    }

    mutating func wasTaken(_ index: Int) {
        underway.remove(index)
        takenSinceListing += 1
    }

    /// - Parameter names: The items that are claimed; `nil` if the listing failed.
    mutating func listed(_ names: [String]?) {
        isListing = false
        takenSinceListing = 0
        known = Set((names ?? []).map { NodePath(unchecked: $0) })
    }
}
