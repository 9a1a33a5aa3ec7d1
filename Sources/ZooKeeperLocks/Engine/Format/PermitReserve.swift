/// Permits that are reserved so that no contender can acquire them. For example, if the path has seven permits and a
/// new release of the application specifies three, four are reserved while both releases are running.
///
/// The reserve consists of one or more znodes that look like ordinary holders, so every version of this library counts
/// them. They are persistent because they must outlive the process that created them. Their sequence number is 0, which
/// places them at the head of the queue.
struct PermitReserve: Hashable, Sendable {
    /// The names of the znodes, sorted.
    var names: [String]
    /// The total number of reserved permits.
    var permits: Int

    /// The name prefix of reserve znodes. Real contenders have random UUIDs, so their names do not match it.
    private static let namePrefix = "_c_00000000-0000-0000-0000-"

    static func isReserveNode(_ name: ContenderName) -> Bool {
        guard case .permits = name.claim else { return false }
        return name.sequence.rawValue == 0 && name.string.hasPrefix(namePrefix)
    }

    /// Finds the reserve among the children of a semaphore's path.
    init(_ children: [String]) { self.init(among: children.compactMap { ContenderName($0) }) }

    init(among contenders: [ContenderName]) {
        let parts = contenders.filter(Self.isReserveNode)
        names = parts.map(\.string).sorted()
        permits = parts.reduce(0) { if case .permits(let count) = $1.claim { $0 + count } else { $0 } }
    }

    /// Returns a name for a new reserve znode. It is unique even among znodes that are created concurrently or reserve
    /// the same number of permits.
    static func name(_ permits: Int) -> String {
        namePrefix + RandomUUID.next().suffix(12) + "-permits-\(permits)-0000000000"
    }
}
