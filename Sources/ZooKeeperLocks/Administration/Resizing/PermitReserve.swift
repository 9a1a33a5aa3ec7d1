import ZooKeeper

/// Permits that are set aside, so that nobody gets them. If the path has seven permits and a new version names three,
/// four are set aside while programs of both versions run.
///
/// Each part of the reserve stands in the queue as a contender that holds, so programs of every version count it like
/// any other. It is persistent, since it has to outlive the program that created it. Its number is 0, which puts it at
/// the head of the queue.
struct PermitReserve: Hashable, Sendable {
    /// The names of the znodes, sorted.
    var names: [String]
    /// The number of permits that they take together.
    var permits: Int

    /// The prefix of these names, whose number is 0. The identifiers of contenders are random.
    private static let mark = "_c_00000000-0000-0000-0000-"

    static func isPart(_ name: ContenderName) -> Bool {
        guard case .permits = name.claim else { return false }
        return name.sequence.rawValue == 0 && name.string.hasPrefix(mark)
    }

    /// Finds the reserve among the children of a semaphore's path.
    init(_ children: [String]) {
        let parts = children.compactMap { ContenderName($0) }.filter(Self.isPart)
        names = parts.map(\.string).sorted()
        permits = parts.reduce(0) { if case .permits(let count) = $1.claim { $0 + count } else { $0 } }
    }

    /// Returns the name of a new part. The name is unique, even among parts that are created at the same time or have
    /// the same number of permits.
    static func name(_ permits: Int) -> String {
        mark + RandomUUID.next().suffix(12) + "-permits-\(permits)-0000000000"
    }
}

extension PermitReserve {
    /// Sets permits aside until at least `count` of the `total` permits at `path` are.
    ///
    /// - Returns: `nil` if the path has another number of permits. Entering the queue then reports that.
    static func ensure(
        _ count: Int, of total: Int, at path: NodePath, acl: [ACL], _ client: ZooKeeperClient
    ) async throws(ZooKeeperError) -> PermitReserve? {
        while true {
            do throws(ZooKeeperError) {
                // In this order: if permits are set aside after the first answer, the version has changed.
                guard let (data, stat) = try await client.getIfExists(path) else {
                    try await client.createQueue(path, data: ParentData.semaphore(total), mode: .container, acl: acl)
                    continue
                }
                if data.isEmpty {
                    try await client.set(path, data: ParentData.semaphore(total), version: stat.version)
                    continue
                }
                guard ParentData(data).permits == total else { return nil }
                let reserve = PermitReserve(try await client.children(path))
                if reserve.permits >= count { return reserve }
                var transaction = Transaction()
                let label = "set aside until the path is changed to fewer than \(total) permits"
                transaction.create(
                    path.appending(unchecked: name(count - reserve.permits)), data: Owner.current(label: label).data,
                    acl: acl)
                transaction.set(path, data: data, version: stat.version)
                try await client.commit(transaction)
            } catch {
                // Somebody else was faster, or the answer was lost. The next round shows what is there.
                guard error.code == .badVersion || error.code == .noNode || error.outcomeIsUnknown else { throw error }
            }
        }
    }

    /// Returns whether the whole reserve is still there. Names are never reused, so it has been there all the time.
    func isThere(at path: NodePath, _ client: ZooKeeperClient) async throws(ZooKeeperError) -> Bool {
        for name in names {
            do throws(ZooKeeperError) {
                guard try await client.exists(path.appending(unchecked: name)) != nil else { return false }
            } catch {
                // Servers answer this only for a znode that exists.
                guard error.code == .notAuthorized else { throw error }
            }
        }
        return true
    }
}
