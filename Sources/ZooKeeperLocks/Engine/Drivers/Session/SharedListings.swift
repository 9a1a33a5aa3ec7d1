import ZooKeeper
import _ZooKeeperMutex

/// The child names from one `getChildren` response, shared by all callers that receive that response.
final class ChildList: Sendable {
    let names: [String]
    /// The parent's metadata.
    let stat: Stat
    private let cache = Locked<(any Sendable)?>(nil)

    init(_ names: [String], _ stat: Stat) {
        self.names = names
        self.stat = stat
    }

    /// Returns the result of applying `read` to the names. The result is cached, so later callers that request the same
    /// type reuse it.
    func read<Value: Sendable>(as read: ([String]) -> Value) -> Value {
        if let known = cache.withLock({ $0 }) as? Value { return known }
        let value = read(names)
        cache.withLock { $0 = value }
        return value
    }
}

/// Coalesces concurrent requests for the children of the same znode into one listing.
///
/// A listing contains one name per contender. If 10,000 contenders joined a queue at the same time and each sent its
/// own request, the responses would contain 100 million names in total, and would arrive so late that every contender
/// would have to retry.
final class SharedListings: Sendable {
    typealias Handler = @Sendable (Result<ChildList, RequestFailure>) -> Void

    /// The callers that arrived while a listing was in flight. This excludes the callers for which it was sent.
    struct Listing {
        /// The callers that accept the response to the listing in flight.
        var joined: [Handler] = []
        /// The callers that need the next listing.
        var next: [Handler] = []

        fileprivate mutating func add(_ handler: @escaping Handler, _ isJoining: Bool) {
            if isJoining { joined.append(handler) } else { next.append(handler) }
        }
    }

    private struct State {
        /// The listings in flight, keyed by the path of the parent znode.
        var listings: [NodePath: Listing] = [:]
        /// How many of those listings have not been submitted yet.
        var unsubmittedCount = 0
    }

    private let keepsPlace: Bool
    private let state = Locked(State())

    /// - Parameter keepsPlace: Whether the listings keep their place in a backlog; see ``RequestDeadline``.
    init(keepsPlace: Bool) { self.keepsPlace = keepsPlace }

    private func deadline(after timeout: Duration) -> RequestDeadline {
        keepsPlace ? .keepingPlace(after: timeout) : .firm(after: timeout)
    }

    var isIdle: Bool { state.withLock { $0.listings.isEmpty } }

    /// Lists the children of a znode. The result reflects a state later than this call, and includes the effects of
    /// every request that was submitted before it.
    ///
    /// Calls that arrive while a listing is in flight share the next listing.
    ///
    /// - Parameters:
    ///   - timeout: The time allowed for each listing.
    ///   - isJoining: Whether to accept the result of a listing that is already in flight. That result may be as old as
    ///     the most recent response, but its request precedes every request that is submitted after this call.
    func list(
        _ path: NodePath, in session: Session, within timeout: Duration, joining isJoining: Bool = false,
        handler: @escaping Handler
    ) {
        let (isFirst, isSeparate) = state.withLock { state -> (isFirst: Bool, isSeparate: Bool) in
            // Another thread may still be about to submit the listing, which the caller's next request would overtake.
            if isJoining, state.unsubmittedCount > 0, state.listings[path] != nil {
                return (isFirst: false, isSeparate: true)
            }
            let isFirst = state.listings.change(path) { listing in
                guard listing == nil else {
                    listing?.add(handler, isJoining)
                    return false
                }
                listing = Listing()
                return true
            }
            if isFirst { state.unsubmittedCount += 1 }
            return (isFirst: isFirst, isSeparate: false)
        }
        if isFirst { list(path, in: session, within: timeout, for: handler, and: []) }
        if isSeparate {
            session.submit(.children(path, watch: nil), deadline: deadline(after: timeout)) {
                handler($0.childList)
            }
        }
    }

    /// Submits one listing for these handlers, and then the next one if further callers have arrived in the meantime.
    ///
    /// - Parameter others: Any additional handlers. They are passed separately because there are usually none.
    private func list(
        _ path: NodePath, in session: Session, within timeout: Duration, for first: @escaping Handler,
        and others: [Handler]
    ) {
        session.submit(.children(path, watch: nil), deadline: deadline(after: timeout)) { [self] result in
            let listing = state.withLock { state in
                let finished = state.listings.change(path) { inFlight in
                    let previous = inFlight ?? Listing()
                    inFlight = previous.next.isEmpty ? nil : Listing()
                    return previous
                }
                if !finished.next.isEmpty { state.unsubmittedCount += 1 }
                return finished
            }
            // Send the next request before running the handlers, which may be slow.
            if let nextFirst = listing.next.first {
                list(path, in: session, within: timeout, for: nextFirst, and: Array(listing.next.dropFirst()))
            }
            let children = result.childList
            first(children)
            for handler in others { handler(children) }
            for handler in listing.joined { handler(children) }
        }
        state.withLock { $0.unsubmittedCount -= 1 }
    }
}

extension RequestResult {
    fileprivate var childList: Result<ChildList, RequestFailure> {
        flatMap { reply in
            guard case .children(let names, let stat) = reply else { return .failure(.unexpectedReply) }
            return .success(ChildList(names, stat))
        }
    }
}

extension RequestFailure {
    static let unexpectedReply = RequestFailure(
        .internalInconsistency, detail: "the response has an unexpected type")
}

extension [NodePath: SharedListings.Listing] {
    /// Modifies an entry with a single dictionary lookup.
    fileprivate mutating func change<Result>(_ path: NodePath, _ body: (inout SharedListings.Listing?) -> Result)
        -> Result
    {
        body(&self[path])
    }
}
