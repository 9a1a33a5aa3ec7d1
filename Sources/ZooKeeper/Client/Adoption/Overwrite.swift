/// A znode whose data or ACL a request replaces. It decides whether that znode had a ``PathMark``, and is a pure value.
///
/// No request can be conditional on a znode's data. A read therefore precedes the write, in the same round trip.
struct Overwrite: Sendable {
    enum Finding: Sendable {
        case ordinary
        case marked(MarkedZnode)
        /// The read has failed, or has shown an earlier znode.
        case unknown

        var isOrdinary: Bool { if case .ordinary = self { true } else { false } }
    }

    /// Above this size, the old data is probably large too, and downloading it would take longer than a round trip.
    private static let largeDataLength: Int = 64 * 1024

    let path: NodePath
    /// The index of the first operation that writes to the znode.
    private let index: Int
    let isLarge: Bool

    /// Returns the znodes that exist before and after a request, and whose data or ACL it replaces.
    static func all(in request: Request) -> [Overwrite] {
        switch request {
        case .set(let path, let data, _):
            return [Overwrite(path: path, index: 0, isLarge: data.count > largeDataLength)]
        case .setACL(let path, _, _): return [Overwrite(path: path, index: 0, isLarge: false)]
        case .commit(let operations): return all(in: operations)
        default: return []
        }
    }

    private static func all(in operations: [Transaction.Operation]) -> [Overwrite] {
        guard operations.contains(where: { if case .set = $0 { true } else { false } }) else { return [] }
        var skipped = Set(operations.lazy.filter(\.createsOrDeletes).map(\.path))
        return operations.indices.compactMap { index in
            guard case .set(let path, let data, _) = operations[index], skipped.insert(path).inserted else {
                return nil
            }
            return Overwrite(path: path, index: index, isLarge: data.count > largeDataLength)
        }
    }

    var read: Request { .get(path, watch: nil) }

    /// Returns the znode's `Stat` after the write, if the reply has it.
    func stat(in reply: Reply?) -> Stat? {
        if case .stat(let stat) = reply { return stat }
        guard case .committed(let results) = reply, results.indices.contains(index) else { return nil }
        guard case .set(let stat) = results[index] else { return nil }
        return stat
    }

    /// Interprets the result of ``read``, given the reply to the write if that has arrived.
    func finding(from result: RequestResult, _ reply: Reply?) -> Finding {
        func isWrittenZnode(_ read: Stat) -> Bool { read.czxid == (stat(in: reply) ?? read).czxid }
        switch result {
        case .success(.data(let data, let stat)) where isWrittenZnode(stat):
            return MarkedZnode(path, data: data, stat: stat).map(Finding.marked) ?? .ordinary
        case .failure(let failure) where failure.code == .notAuthorized: return .ordinary
        default: return .unknown
        }
    }

    /// Returns whether a znode whose old data is unknown looks like a recipe's, given its `Stat` after the write. Such a
    /// znode has had a child, and usually no earlier write.
    static func mayHaveBeenMarked(_ stat: Stat) -> Bool { stat.cversion != 0 && stat.version == 1 }
}

extension Transaction.Operation {
    var createsOrDeletes: Bool {
        switch self {
        case .create, .delete: true
        case .set, .check: false
        }
    }
}
