public import ZooKeeper

extension BatchClaim {
    /// The current owner of an item, or its last one.
    public struct Entry: Hashable, Sendable, Identifiable {
        /// The name of the item.
        public var id: String
        /// The owner's record, if it is one of this library.
        public var owner: Owner?
        /// Whether the owner holds the item. `false` if it is gone without having released the item cleanly, and nobody
        /// has claimed the item since.
        public var isHeld: Bool
        /// The number of this owner's attempt; see ``ClaimedItem/attempt``.
        public var attempt: Int
        /// The token of the owner's claim.
        public var fencingToken: FencingToken
        /// When the item was claimed, by the servers' clock, in milliseconds since 1970.
        public var since: Int64
    }

    /// The number of records that are read at the same time.
    private static let width = 64

    /// Returns the items that somebody holds, and those that their last owner did not release cleanly, sorted
    /// by name. Other items are not in the list.
    ///
    /// - Throws: `ZooKeeperError`: `notAuthorized`, or what any request may throw.
    public func entries() async throws(ZooKeeperError) -> [Entry] {
        var names: [String]
        do throws(ZooKeeperError) {
            names = try await client.children(ClaimPaths.records(path))
        } catch {
            guard error.code == .noNode else { throw error }
            return []
        }
        names.sort()
        var entries: [Entry] = []
        var rest = names[...]
        while !rest.isEmpty {
            for result in await results(rest.prefix(Self.width)) {
                if let entry = try result.entry.get() { entries.append(entry) }
            }
            rest = rest.dropFirst(Self.width)
        }
        return entries
    }

    /// Returns the owner of `item`, or its last one; `nil` if the item is free and its last owner released it cleanly.
    ///
    /// - Throws: `ZooKeeperError`: `notAuthorized`, `invalidArgument` for a name that no item can have, or what any
    ///   request may throw.
    public func entry(for item: ClaimedItem.ID) async throws(ZooKeeperError) -> Entry? {
        try check(item)
        do throws(ZooKeeperError) {
            let (data, stat) = try await client.get(ClaimPaths.records(path).appending(unchecked: item))
            return Entry(
                id: item, owner: Owner(data), isHeld: stat.numChildren > 0, attempt: Int(stat.version),
                fencingToken: FencingToken(rawValue: stat.mzxid), since: stat.mtime)
        } catch {
            guard error.code == .noNode else { throw error }
            return nil
        }
    }

    /// Deletes the record of earlier attempts at an item that nobody holds. Use it if the item is known to be finished
    /// although its owner ended before releasing it, or if the item is abandoned. Otherwise the record stays until
    /// somebody claims and releases the item.
    ///
    /// - Returns: `false` if somebody holds the item.
    /// - Throws: `ZooKeeperError`: `notAuthorized`, `invalidArgument` for a name that no item can have or for data of
    ///   another program, or what any request may throw.
    @discardableResult
    public func forget(_ item: ClaimedItem.ID) async throws(ZooKeeperError) -> Bool {
        try check(item)
        let record = ClaimPaths.records(path).appending(unchecked: item)
        do throws(ZooKeeperError) {
            try await client.delete(record, version: try await version(of: record))
            return true
        } catch {
            switch error.code {
            case .noNode: return true
            // The mark of an owner is there, or was a moment ago.
            case .notEmpty, .badVersion: return false
            default: throw error
            }
        }
    }

    /// Returns the version of a record; `nil` if it may not be read, although it may perhaps be deleted.
    private func version(of record: NodePath) async throws(ZooKeeperError) -> Int32? {
        do throws(ZooKeeperError) {
            let (data, stat) = try await client.get(record)
            guard data.isEmpty || Owner(data) != nil else {
                throw ZooKeeperError(
                    .invalidArgument, operation: "batch claim", path: record,
                    detail: "this znode has data of another program, and is not deleted")
            }
            return stat.version
        } catch {
            guard error.code == .notAuthorized else { throw error }
            return nil
        }
    }

    private func check(_ item: String) throws(ZooKeeperError) {
        guard let flaw = Self.flaw(item) else { return }
        throw ZooKeeperError(.invalidArgument, operation: "batch claim", path: path, detail: flaw)
    }

    // A struct: a task group of tuples with such a result returns nothing, or garbage, in a release build (Swift
    // 6.3.1).
    private struct Reading: Sendable {
        var index: Int
        var entry: Result<Entry?, ZooKeeperError>
    }

    private func results(_ names: ArraySlice<String>) async -> [Reading] {
        await withTaskGroup(of: Reading.self) { group in
            for (index, name) in names.enumerated() {
                group.addTask {
                    do throws(ZooKeeperError) {
                        return Reading(index: index, entry: .success(try await entry(for: name)))
                    } catch {
                        return Reading(index: index, entry: .failure(error))
                    }
                }
            }
            return await group.reduce(into: []) { $0.append($1) }.sorted { $0.index < $1.index }
        }
    }
}
