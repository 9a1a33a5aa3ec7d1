import Locking

/// The child names from one `getChildren` response, shared by all callers that receive that response.
package final class ChildList: Sendable {
    package let names: [String]
    private let cache = Locked<(any Sendable)?>(nil)

    package init(_ names: [String]) {
        self.names = names
    }

    /// Returns the result of applying `read` to the names. The result is cached, so later callers that request the same
    /// type reuse it.
    package func read<Value: Sendable>(as read: ([String]) -> Value) -> Value {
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
extension Session {
    package typealias ListHandler = @Sendable (Result<ChildList, RequestFailure>) -> Void

    /// The callers that arrived while a listing was in flight. This excludes the callers for which it was sent.
    struct Listing {
        /// The callers that accept the response to the listing in flight.
        var joined: [ListHandler] = []
        /// The callers that need the next listing.
        var next: [ListHandler] = []

        fileprivate mutating func add(_ handler: @escaping ListHandler, _ isJoining: Bool) {
            if isJoining { joined.append(handler) } else { next.append(handler) }
        }
    }

    /// Lists the children of a znode. The result reflects a state later than this call, and includes the effects of
    /// every request that was submitted before it.
    ///
    /// Calls that arrive while a listing is in flight share the next listing.
    ///
    /// - Parameters:
    ///   - timeout: The time allowed for each listing.
    ///   - isJoining: Whether to accept the result of a listing that is already in flight. That result may be as old as
    ///     the most recent response, but its request precedes every request that is submitted after this call.
    package func list(
        _ path: NodePath, within timeout: Duration, joining isJoining: Bool = false, handler: @escaping ListHandler
    ) {
        let (isFirst, isSeparate) = core.withLock { core in
            // Another thread may still be about to submit the listing, which the caller's next request would overtake.
            if isJoining, core.unsubmittedListingCount > 0, core.listings[path] != nil { return (false, true) }
            let isFirst = core.listings.change(path) { listing in
                guard listing?.add(handler, isJoining) == nil else { return false }
                listing = Listing()
                return true
            }
            if isFirst { core.unsubmittedListingCount += 1 }
            return (isFirst, false)
        }
        if isFirst { list(path, within: timeout, for: handler, and: []) }
        if isSeparate { submit(.children(path, watch: nil), deadline: .now + timeout) { handler($0.childList) } }
    }

    /// - Parameter others: Any additional handlers. They are passed separately because there are usually none.
    private func list(
        _ path: NodePath, within timeout: Duration, for first: @escaping ListHandler, and others: [ListHandler]
    ) {
        submit(.children(path, watch: nil), deadline: .now + timeout) { [self] result in
            let listing = core.withLock { core in
                let listing = core.listings.change(path) { known in
                    let listing = known ?? Listing()
                    known = listing.next.isEmpty ? nil : Listing()
                    return listing
                }
                if !listing.next.isEmpty { core.unsubmittedListingCount += 1 }
                return listing
            }
            // Send the next request before running the handlers, which may be slow.
            if let first = listing.next.first {
                list(path, within: timeout, for: first, and: Array(listing.next.dropFirst()))
            }
            let list = result.childList
            first(list)
            for handler in others { handler(list) }
            for handler in listing.joined { handler(list) }
        }
        core.withLock { $0.unsubmittedListingCount -= 1 }
    }
}

extension RequestResult {
    fileprivate var childList: Result<ChildList, RequestFailure> {
        flatMap { reply in
            guard case .children(let names, _) = reply else { return .failure(.unexpectedReply) }
            return .success(ChildList(names))
        }
    }
}

extension RequestFailure {
    package static let unexpectedReply = RequestFailure(
        .internalInconsistency, detail: "the response has an unexpected type")
}

extension [NodePath: Session.Listing] {
    /// Modifies an entry with a single dictionary lookup.
    fileprivate mutating func change<Result>(_ path: NodePath, _ body: (inout Session.Listing?) -> Result) -> Result {
        body(&self[path])
    }
}
