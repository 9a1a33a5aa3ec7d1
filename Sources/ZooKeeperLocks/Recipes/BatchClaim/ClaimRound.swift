import ZooKeeper

/// Chooses which items to request next. Items are requested in order, skipping those that are known to be held.
///
/// The number of requests in flight never exceeds the number of items still needed, so no surplus item ever has to be
/// released. If many items turn out to be held, a single listing reveals which others are held too. The listing is only
/// a hint that saves requests.
struct ClaimRound: Sendable {
    enum Step: Hashable, Sendable {
        /// Claim the item at this index.
        case claim(Int)
        /// List the items that are currently claimed.
        case list
    }

    /// The maximum number of requests in flight.
    static let maximumInFlight = 256
    /// The number of items that must be found held before a listing is worthwhile.
    static let listingThreshold = 16

    private let names: [String]
    private let wanted: Int
    private var nextIndex = 0
    /// The items that are known to be held. They are stored as paths so that they are compared by their bytes.
    private var knownHeld: Set<NodePath> = []
    private var takenSinceListing = 0
    private var isListing = false
    private(set) var inFlight: Set<Int> = []
    private(set) var obtained: [Int] = []

    init(_ names: [String], wanted: Int) {
        self.names = names
        self.wanted = wanted
    }

    /// Whether no request is in flight and no more items need to be requested.
    var isFinished: Bool {
        inFlight.isEmpty && !isListing && (obtained.count >= wanted || nextIndex >= names.count)
    }

    /// Returns the next step, or `nil` if the round is waiting for a response or has finished.
    mutating func next() -> Step? {
        guard !isListing, inFlight.count < min(Self.maximumInFlight, wanted - obtained.count) else { return nil }
        // If other workers held many of the requested items and many remain, one listing can save a request for each
        // item that is held.
        if takenSinceListing >= Self.listingThreshold, names.count - nextIndex >= Self.listingThreshold {
            isListing = true
            return .list
        }
        while nextIndex < names.count {
            let index = nextIndex
            nextIndex += 1
            guard !knownHeld.contains(NodePath(unchecked: names[index])) else { continue }
            inFlight.insert(index)
            return .claim(index)
        }
        return nil
    }

    mutating func recordObtained(_ index: Int) {
        inFlight.remove(index)
        obtained.append(index)
    }

    mutating func recordTaken(_ index: Int) {
        inFlight.remove(index)
        takenSinceListing += 1
    }

    /// - Parameter names: The items that are currently claimed, or `nil` if the listing failed.
    mutating func recordListing(_ names: [String]?) {
        isListing = false
        takenSinceListing = 0
        knownHeld = Set((names ?? []).map { NodePath(unchecked: $0) })
    }
}
