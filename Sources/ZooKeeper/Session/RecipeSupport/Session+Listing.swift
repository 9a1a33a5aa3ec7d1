import Locking

/// The names of a znode's children from one answer, for all callers that share it.
package final class ChildList: Sendable {
    package let names: [String]
    private let reading = Locked<(any Sendable)?>(nil)

    package init(_ names: [String]) {
        self.names = names
    }

    /// Returns the result of `read` for the names. The first caller computes it for all that want a value of the same
    /// type.
    package func read<Value: Sendable>(as read: ([String]) -> Value) -> Value {
        if let known = reading.withLock({ $0 }) as? Value { return known }
        let value = read(names)
        reading.withLock { $0 = value }
        return value
    }
}

/// Shares one listing among all callers that ask for the same znode at the same time.
///
/// A list is as long as its queue. If ten thousand contenders that enter at once each requested their own, the answers
/// would contain a hundred million names, and would arrive so late that every contender would have to ask again.
extension Session {
    package typealias ListHandler = @Sendable (Result<ChildList, RequestFailure>) -> Void

    /// The callers that wait while a listing is under way, other than those that it was requested for.
    struct Listing {
        /// The callers that accept the answer to the listing that is under way.
        var joined: [ListHandler] = []
        /// The callers that need the next listing.
        var next: [ListHandler] = []

        fileprivate mutating func add(_ handler: @escaping ListHandler, _ isJoining: Bool) {
            if isJoining { joined.append(handler) } else { next.append(handler) }
        }
    }

    /// Lists the children of a znode as they are after this call, and after everything that was submitted before it.
    ///
    /// Calls that come while a listing is under way share the next one.
    ///
    /// - Parameters:
    ///   - patience: how long a listing may take.
    ///   - isJoining: whether a listing that is already under way is good enough. Its list may be as old as the last
    ///     answer, but it was requested before everything that is submitted after this call.
    package func list(
        _ path: NodePath, within patience: Duration, joining isJoining: Bool = false, handler: @escaping ListHandler
    ) {
        let isUnderway = core.withLock { core in
            core.listings.change(path) { listing in
                guard listing?.add(handler, isJoining) == nil else { return true }
                listing = Listing()
                return false
            }
        }
        if !isUnderway { list(path, within: patience, for: handler, and: []) }
    }

    /// - Parameter others: the other handlers. They are a separate parameter, since there are usually none.
    private func list(
        _ path: NodePath, within patience: Duration, for first: @escaping ListHandler, and others: [ListHandler]
    ) {
        submit(.children(path, watch: nil), deadline: .now + patience) { [self] result in
            let listing = core.withLock { core in
                core.listings.change(path) { known in
                    let listing = known ?? Listing()
                    known = listing.next.isEmpty ? nil : Listing()
                    return listing
                }
            }
            // The next request is made before the handlers run, since they may take a while.
            if let first = listing.next.first {
                list(path, within: patience, for: first, and: Array(listing.next.dropFirst()))
            }
            let list = result.flatMap { reply -> Result<ChildList, RequestFailure> in
                guard case .children(let names, _) = reply else { return .failure(.unexpectedReply) }
                return .success(ChildList(names))
            }
            first(list)
            for handler in others { handler(list) }
            for handler in listing.joined { handler(list) }
        }
    }
}

extension RequestFailure {
    package static let unexpectedReply = RequestFailure(.internalInconsistency, detail: "an answer of the wrong kind")
}

extension [NodePath: Session.Listing] {
    /// Changes an entry with a single look-up.
    fileprivate mutating func change<Result>(_ path: NodePath, _ body: (inout Session.Listing?) -> Result) -> Result {
        body(&self[path])
    }
}
