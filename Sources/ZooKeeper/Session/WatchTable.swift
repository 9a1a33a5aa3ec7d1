/// Tracks a session's watches and the size of the packet that re-registers them after a reconnect.
///
/// The C client re-registers all watches in a single packet. If that packet exceeds the server's limit (1 MB by
/// default), the server drops the connection, and the client reconnects and fails indefinitely. This table therefore
/// counts the bytes and rejects a watch that would exceed the limit, before it can cause that failure. The SwiftNIO
/// transport sends several packets, but is subject to the same limit.
///
/// A path appears at most once in each of the packet's lists. All of its subscribers share one watch, and a watch with
/// no subscribers is kept for reuse, so repeatedly subscribing to the same znode does not grow the packet. An unused
/// watch of a contender is dropped only when there is no room for a new one, because it fires when its znode is deleted.
/// That of an observer may never fire, so it is *unwanted*, and the session removes it from the server.
struct WatchTable {
    /// The watch lists in the packet.
    enum List: Hashable { case data, exists, children }

    // The closure is wrapped in a struct because Swift adds a reabstraction thunk when a bare closure is stored in an
    // optional, and another when it is unwrapped.
    struct Handler { let notify: Session.WatchHandler }

    typealias ResponseHandler = Session.WatchResponseHandler

    typealias Progress = Session.WatchProgress

    /// The maximum total size of all watches, in bytes. It is below the servers' default packet limit
    /// (`jute.maxbuffer`, 1,048,575 bytes), of which the packet's own overhead uses 28 bytes.
    static let byteBudget = 1_000_000

    /// The part of the budget that optional watches leave free.
    static let essentialReserve = byteBudget / 8

    private var entries = SlotArray<Entry>()
    /// The size of the watches that are set but have no subscribers.
    private var unusedBytes = 0
    /// Maps the hash of each entry's `target` to the entry's key. If two hashes collide, only one of the entries is
    /// indexed here and can be shared.
    private var keys: [Int: UInt64] = [:]
    /// The subscribers that are waiting for the response to another subscriber's request, indexed by the watch's key.
    /// Such a request is pending whenever a watch has followers.
    private var followers: [UInt64: [(number: UInt32, onResponse: ResponseHandler)]] = [:]
    /// The watches that await their removal from the server, even if they have been dropped from this table since.
    private var unwanted: Set<ServerWatch> = []
    /// The most recently assigned subscriber number. It may wrap around, because it only needs to distinguish the
    /// concurrent subscribers to one watch.
    private var lastSubscriber: UInt32 = 0
    /// A counter that is incremented whenever the connection changes.
    private var connection: UInt32 = 0
    private(set) var bytes = 0
    /// How many bytes the chroot adds to each path in the packet.
    private let prefixLength: Int

    init(prefixLength: Int) {
        self.prefixLength = prefixLength
    }

    /// The number of watches that are registered in the transport or whose registration is pending.
    var count: Int { entries.count }

    /// The part of ``bytes`` that cannot be freed by dropping unused watches.
    var bytesInUse: Int { bytes - unusedBytes }

    /// The number of subscribers that have a handler to call.
    var subscribers: Int {
        var count = 0
        entries.forEach { count += $1.subscribers.count { $0.handler != nil } }
        return count
    }

    /// Reserves an entry for a watch that the caller's next request will set. Returns `nil` if another watch would
    /// exceed the budget.
    ///
    /// - Parameters:
    ///   - child: The name of the child of `path` to watch, or an empty string to watch `path` itself.
    ///   - isOptional: Whether the caller can continue without the watch.
    mutating func insert(
        path: NodePath, child: String = "", list: List, isOptional: Bool = false,
        handler: @escaping Session.WatchHandler
    ) -> WatchID? {
        let budget = Self.byteBudget - (isOptional ? Self.essentialReserve : 0)
        return subscribe(Target(path, child: child, list), Handler(notify: handler), nil, budget: budget)?.id
    }

    /// Reserves an entry for a caller that needs only the watch and not the znode's data. No request is needed if the
    /// watch was already set on this connection, or if a pending request will set it.
    ///
    /// - Parameter onResponse: Called with the response to that pending request.
    mutating func join(
        path: NodePath, child: String = "", list: List, handler: @escaping Session.WatchHandler,
        onResponse: @escaping ResponseHandler
    ) -> (id: WatchID, progress: Progress)? {
        subscribe(Target(path, child: child, list), Handler(notify: handler), onResponse)
    }

    /// Adds a subscriber to the watch on `target`, and creates that watch if there is none. Returns `nil` if a new
    /// watch would exceed `budget`.
    ///
    /// - Parameter onResponse: The handler for a shared request's response, or `nil` if the subscriber sends its own
    ///   request.
    private mutating func subscribe(
        _ target: Target, _ handler: Handler, _ onResponse: ResponseHandler?, budget: Int = byteBudget
    ) -> (id: WatchID, progress: Progress)? {
        let hash = target.hashValue
        let number = lastSubscriber &+ 1
        lastSubscriber = number
        let known = keys[hash]
        // This stays `nil` unless the subscriber joins an existing entry.
        var progress: Progress?
        if let known {
            change(known) { [connection] entry in
                // After a hash collision, the target gets an entry of its own, which is not indexed.
                guard entry.target == target else { return }
                let sendsOwnRequest = onResponse == nil
                let isSetOnThisConnection = entry.isSet && entry.connection == connection
                progress =
                    if sendsOwnRequest {
                        .needsRequest
                    } else if isSetOnThisConnection {
                        .set
                    } else if entry.isAwaitingResponse {
                        .requested
                    } else {
                        .needsRequest
                    }
                entry.append(Subscriber(handler: handler, number: number, isAwaitingResponse: progress != .set))
            }
        }
        if let known, let progress {
            if progress == .requested, let onResponse { followers[known, default: []].append((number, onResponse)) }
            return (WatchID(key: known, subscriber: number), progress)
        }
        guard bytes + size(of: target) <= budget else { return nil }
        bytes += size(of: target)
        var entry = Entry(target: target, hash: hash)
        entry.append(Subscriber(handler: handler, number: number))
        let key = entries.insert(entry)
        if known == nil { keys[hash] = key }
        return (WatchID(key: key, subscriber: number), .needsRequest)
    }

    /// Records the response to the request that carried the watch. The response determines whether the transport
    /// registers the watch: for a missing znode, `exists` registers one but `get` does not.
    ///
    /// - Parameter isStale: Whether the session discards the response. The transport still registers the watch, but a
    ///   subscriber needs another response, because the watch could report a change that the session already knows.
    /// - Returns: The handlers of the other subscribers that are waiting for the same response.
    @discardableResult
    mutating func recordResponse(_ id: WatchID, failure: ZooKeeperError.Code?, isStale: Bool = false)
        -> [ResponseHandler]
    {
        let following = followers.isEmpty ? [] : followers.removeValue(forKey: id.key) ?? []
        change(id.key) { [connection] entry in
            let isRegistered = failure == nil || (failure == .noNode && entry.target.list == .exists)
            let isWatchSet = isRegistered && !isStale
            let hasRequester = entry.recordResponse(id.subscriber, isWatchSet: isWatchSet)
            let hasFollowers = entry.recordResponse(following, isWatchSet: isWatchSet)
            guard hasRequester || hasFollowers else { return }
            if isRegistered { entry.isSet = true }
            // This lets later subscribers on the same connection rely on the watch without a request of their own.
            if isWatchSet { entry.connection = connection }
        }
        removeIfUnused(id.key)
        // Release the dictionary's storage, which may have grown to thousands of entries in a one-off burst.
        if followers.isEmpty, followers.capacity > 64 { followers = [:] }
        return following.map(\.onResponse)
    }

    /// Withdraws a subscriber whose request was never sent.
    ///
    /// - Returns: The handlers of the other subscribers that relied on that request.
    @discardableResult
    mutating func withdraw(_ id: WatchID) -> [ResponseHandler] {
        var hasOtherRequest = false
        let following = followers[id.key] ?? []
        change(id.key) { entry in
            entry.change(id.subscriber) { $0 = nil }
            // Followers also count as awaiting a response, so any excess is a subscriber with its own pending request.
            hasOtherRequest = entry.subscribers.count(where: \.isAwaitingResponse) > following.count
            if !hasOtherRequest { _ = entry.recordResponse(following, isWatchSet: false) }
        }
        removeIfUnused(id.key)
        guard !following.isEmpty, !hasOtherRequest else { return [] }
        followers[id.key] = nil
        return following.map(\.onResponse)
    }

    /// Removes a subscriber. The watch may remain registered in the transport.
    mutating func unsubscribe(_ id: WatchID) {
        change(id.key) { entry in
            entry.change(id.subscriber) { subscriber in
                if subscriber?.isAwaitingResponse == true { subscriber?.handler = nil } else { subscriber = nil }
            }
        }
    }

    /// Returns up to `limit` watches that are set but have no subscribers.
    func unused(atMost limit: Int) -> [RegisteredWatch] {
        guard unusedBytes > 0 else { return [] }
        var unused: [RegisteredWatch] = []
        entries.forEach { key, entry in
            guard unused.count < limit, entry.isUnused else { return }
            unused.append(RegisteredWatch(id: WatchID(key: key), path: entry.target.path, list: entry.target.list))
        }
        return unused
    }

    /// Removes watches that are no longer registered in the transport.
    mutating func remove(_ watches: [RegisteredWatch]) {
        for watch in watches {
            change(watch.id.key) { $0.isSet = false }
            removeIfUnused(watch.id.key)
        }
    }

    // MARK: Removing watches from the server

    mutating func markObserved(_ id: WatchID) { entries.change(id.key) { $0.isObserved = true } }

    func isUnused(_ id: WatchID) -> Bool { entries[id.key]?.isUnused == true }

    var hasUnwanted: Bool { !unwanted.isEmpty }

    /// Returns an unwanted watch that no subscriber needs. Its removal must be sent before any later request, because a new
    /// subscriber then sets the watch again.
    mutating func beginRemoval() -> ServerWatch? {
        while let watch = unwanted.popFirst() {
            let ids = registrations(of: watch).map(\.id)
            guard ids.allSatisfy(isUnused) else { continue }
            // Date the watch to an earlier connection, so that a new subscriber sets it again instead of relying on it.
            for id in ids { entries.change(id.key) { [connection] in $0.connection = connection &- 1 } }
            return watch
        }
        return nil
    }

    mutating func repeatRemoval(of watch: ServerWatch) { unwanted.insert(watch) }

    /// Returns the entries that share a watch on the server.
    func registrations(of watch: ServerWatch) -> [RegisteredWatch] {
        let lists: [List] = watch.type == .children ? [.children] : [.data, .exists]
        return lists.compactMap { list in
            id(of: watch.path, in: list).map { RegisteredWatch(id: $0, path: watch.path, list: list) }
        }
    }

    // MARK: Events

    /// Returns the watch on `path` in that list, if there is one.
    func id(of path: NodePath, in list: List) -> WatchID? {
        let target = Target(path, child: "", list)
        if let key = keys[target.hashValue], entries[key]?.target == target { return WatchID(key: key) }
        // Fall back to a linear search only after a hash collision, which leaves an entry out of the index.
        guard keys.count < entries.count else { return nil }
        var found: WatchID?
        entries.forEach { key, entry in
            if entry.target == target { found = WatchID(key: key) }
        }
        return found
    }

    /// Records that the watch has fired, and returns the handlers to call, in the order in which they subscribed.
    /// Usually there is one. A subscriber that awaits its response stays subscribed and is not called, because that
    /// response will already reflect the change.
    ///
    /// - Returns: The name for ``Session/WatchNotification`` and the handlers, or `nil` if there is no such watch.
    mutating func fired(_ id: WatchID) -> (name: String, first: Handler?, others: [Handler])? {
        var result: (name: String, first: Handler?, others: [Handler])?
        var firedTarget: Target?
        change(id.key) { entry in
            entry.isSet = false
            firedTarget = entry.isObserved ? entry.target : nil
            // The notification of a child watch has no name.
            result = (entry.target.list == .children ? "" : entry.target.name, nil, [])
            if entry.first?.isAwaitingResponse == false { result?.first = entry.first.take()?.handler }
            guard !entry.others.isEmpty else { return }
            result?.others = entry.others.filter { !$0.isAwaitingResponse }.compactMap(\.handler)
            entry.others.removeAll { !$0.isAwaitingResponse }
        }
        if let firedTarget { unwanted.remove(ServerWatch(firedTarget)) }
        removeIfUnused(id.key)
        return result
    }

    /// Records that the connection was lost or re-established. On a new connection, the transport re-registers its
    /// watches, and the server reports the changes that were missed, in no particular order.
    mutating func connectionChanged() { connection &+= 1 }

    mutating func removeAll() -> [Handler] {
        keys = [:]
        followers = [:]
        unwanted = []
        bytes = 0
        unusedBytes = 0
        return entries.removeAll().flatMap { $0.subscribers.compactMap(\.handler) }
    }

    /// Changes an entry, and updates `unusedBytes` and `unwanted` if the watch has become used or unused.
    private mutating func change(_ key: UInt64, _ body: (inout Entry) -> Void) {
        var changed: (target: Target, isUnused: Bool, isObserved: Bool)?
        entries.change(key) { entry in
            let wasUnused = entry.isUnused
            body(&entry)
            if entry.isUnused != wasUnused { changed = (entry.target, !wasUnused, entry.isObserved) }
        }
        guard let changed else { return }
        unusedBytes += changed.isUnused ? size(of: changed.target) : -size(of: changed.target)
        if changed.isUnused, changed.isObserved { unwanted.insert(ServerWatch(changed.target)) }
    }

    private mutating func removeIfUnused(_ key: UInt64) {
        var isUnused = false
        entries.change(key) { isUnused = !$0.isSet && !$0.isAwaitingResponse }
        guard isUnused, let entry = entries.remove(key) else { return }
        if keys[entry.hash] == key { keys[entry.hash] = nil }
        bytes -= size(of: entry.target)
    }

    private func size(of target: Target) -> Int {
        4 + prefixLength + target.length
    }
}

/// Identifies one subscriber to one of a session's watches.
package struct WatchID: Hashable, Sendable {
    /// The key of the watch, which is the same for all of its subscribers.
    let key: UInt64
    let subscriber: UInt32

    package init(key: UInt64, subscriber: UInt32 = 0) {
        self.key = key
        self.subscriber = subscriber
    }

    /// The watch's slot index in the table. Low indices are used first.
    var slot: Int { SlotArray<Void>.slot(of: key) }
}
