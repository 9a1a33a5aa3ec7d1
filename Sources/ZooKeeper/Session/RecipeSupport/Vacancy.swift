/// What a session knows about a queue that it has lately had to itself: whether its next entry there is the first in
/// the queue. If it is, the session can save a listing.
///
/// A znode counts the children that are created in it, and a sequential child gets the count as its number. Suppose
/// that a child of this session had nobody ahead of it and was deleted, and that the next child that the session
/// creates there gets the next number. Then nobody has entered between the two, and nobody is ahead of the second one
/// either. So the answer to its creation tells as much as a listing would.
///
/// This is true only as long as the parent is the same. A parent that is deleted and created again starts counting
/// anew, and may happen to have reached that number. So the session watches the parent, from a time when the first
/// child exists until the second one does. Within one connection, an event of a znode that a client watches is reported
/// ahead of every answer that shows what came later
/// (https://zookeeper.apache.org/doc/current/zookeeperProgrammers.html#sc_WatchGuarantees).
///
/// A session that counts on the vacancy and is wrong has to list after all, which costs a round trip. So it counts on
/// the vacancy only after having been alone often enough.
package struct Vacancy: Hashable, Sendable {
    /// The rules that this relies on. Only the defaults are ever used. The simulation changes one rule at a time, and
    /// has to notice the consequences.
    package struct Rules: Hashable, Sendable {
        /// Whether any parent of this name is accepted, even one that was created again.
        package var trustsAnyParent = false
        /// Whether any larger number is accepted, not only the next one.
        package var ignoresGaps = false
        /// Whether a watch that was set in one connection counts in the next.
        package var outlivesConnections = false
        /// How many times in a row the session has to have been alone before it counts on that.
        package var patience = 8

        package init() {}
    }

    package enum Watch: Hashable, Sendable {
        case none
        case asked(Int)
        case set(Int)

        package var attempt: Int? {
            switch self {
            case .none: nil
            case .asked(let attempt), .set(let attempt): attempt
            }
        }
    }

    private let rules: Rules
    package private(set) var watch = Watch.none
    /// The number of watches that were requested.
    private var attempts = 0
    /// A number such that no entry in the queue has this number or a lower one; `nil` if none is known.
    package private(set) var gone: Int32?
    /// Whether the parent has been watched since a time when a child with such a number existed.
    package private(set) var isSure = false
    /// The number of the last child that this session has created, until it is deleted.
    package private(set) var latest: Int32?
    package private(set) var isLeaving = false
    /// How many times in a row nobody has entered between two children of this session.
    package private(set) var streak = 0
    package private(set) var needed: Int
    package private(set) var isCountedOn = false

    package init(_ rules: Rules = Rules()) {
        self.rules = rules
        needed = rules.patience
    }

    package var isWatched: Bool { watch != .none }

    /// Whether the next entry of this session will probably be the first in the queue.
    package var isPromising: Bool {
        guard case .set = watch else { return false }
        return streak >= needed && (gone != nil && isSure || isLeaving)
    }

    /// Returns whether to count on the next entry being the first.
    package mutating func countOnIt() -> Bool {
        guard isPromising else { return false }
        isCountedOn = true
        return true
    }

    /// Records that the session has created a child with this number, and perhaps others after it, up to `last`.
    ///
    /// - Returns: `true` if nobody is ahead of the child; `false` if that is not known.
    package mutating func made(_ number: Int32, last: Int32) -> Bool {
        let follows = gone.map { rules.ignoresGaps ? number > $0 : $0 < .max && number == $0 + 1 } ?? false
        if follows {
            streak = min(streak + 1, 4 * Self.longestPatience)
            // The session has been alone for a long time, so less patience is enough.
            if streak >= 4 * needed { needed = max(needed / 2, rules.patience) }
        } else {
            // Somebody entered just when the session counted on being alone.
            if isCountedOn { needed = min(needed * 2, Self.longestPatience) }
            streak = 0
        }
        let isFirst = follows && isSure
        (gone, isSure, latest, isLeaving, isCountedOn) = (nil, false, last, false, false)
        return isFirst
    }

    private static let longestPatience = 1024

    /// Records that the session has requested the deletion of the child with this number, and that nobody was ahead of
    /// it.
    package mutating func leaving(_ last: Int32) {
        isLeaving = latest == last
    }

    /// Records that the child, which existed until this point, was deleted.
    package mutating func left(_ last: Int32) {
        guard latest == last else { return }
        (gone, latest, isLeaving) = (last, nil, false)
        isSure = rules.trustsAnyParent
        if case .set = watch { isSure = true }
    }

    // MARK: The parent

    /// Returns the number of a new watch, if the parent should be watched from this point on.
    package mutating func wantsWatch() -> Int? {
        guard watch == .none, streak + 1 >= needed else { return nil }
        attempts += 1
        watch = .asked(attempts)
        return attempts
    }

    package mutating func watchIsSet(_ attempt: Int) {
        if watch == .asked(attempt) { watch = .set(attempt) }
    }

    /// Records that the parent has changed, or cannot be watched.
    package mutating func watchIsOver(_ attempt: Int) {
        guard watch.attempt == attempt else { return }
        watch = .none
        forget()
    }

    /// Records the loss of the connection. What happens to the parent from here on may not be reported in time.
    package mutating func disconnected() {
        guard !rules.outlivesConnections else { return }
        watch = .none
        forget()
    }

    private mutating func forget() {
        guard !rules.trustsAnyParent else { return }
        (gone, isSure, isLeaving, streak) = (nil, false, false, 0)
    }
}
