/// Counts the ephemeral znodes that a session creates outside the lock queues. It is a pure value, with no clock or I/O.
///
/// The count is an upper bound. It includes requests in flight and requests whose outcome is unknown, and it includes
/// znodes that other clients have deleted until an audit finds them missing.
struct EphemeralLedger {
    /// A request in flight.
    struct Change: Sendable {
        fileprivate var operations: [Transaction.Operation]
        fileprivate var bytes: Int
        fileprivate var start: UInt64
    }

    /// The znodes that were counted at one moment.
    struct Snapshot: Sendable {
        var paths: [NodePath]
        /// For each path prefix, the number of sequential znodes that may have been created under an unknown name.
        var unnamed: [NodePath: Int]
        fileprivate var start: UInt64
    }

    private static let sequenceNumberLength = 10

    private let prefixLength: Int
    /// The value of `clock` at which each znode was recorded. Responses can be recorded out of order, so a request
    /// removes only the znodes that were recorded before it started.
    private var paths: [NodePath: UInt64] = [:]
    private var unnamed: [NodePath: Int] = [:]
    private var clock: UInt64 = 0
    private(set) var bytes = 0

    /// - Parameter prefixLength: The number of bytes that the chroot adds to each path.
    init(prefixLength: Int) {
        self.prefixLength = prefixLength
    }

    /// Returns the size of a path in the transaction that closes the session, including its four-byte length.
    static func size(of path: NodePath, isSequential: Bool = false, prefixLength: Int) -> Int {
        4 + prefixLength + path.string.utf8.count + (isSequential ? sequenceNumberLength : 0)
    }

    private func size(of path: NodePath, isSequential: Bool = false) -> Int {
        Self.size(of: path, isSequential: isSequential, prefixLength: prefixLength)
    }

    var isEmpty: Bool { paths.isEmpty && unnamed.isEmpty }

    // MARK: Requests

    /// Returns the number of bytes by which the session's ephemeral paths grow if `operations` succeed.
    func growth(after operations: [Transaction.Operation]) -> Int {
        // An earlier operation on the same path takes precedence over the ledger.
        var exists: [NodePath: Bool] = [:]
        return operations.reduce(into: 0) { growth, operation in
            switch operation {
            case .create(let path, _, .ephemeralSequential, _): growth += size(of: path, isSequential: true)
            case .create(let path, _, .ephemeral, _):
                let earlier = exists.updateValue(true, forKey: path)
                let isCounted = earlier ?? (paths[path] != nil)
                if !isCounted { growth += size(of: path) }
            case .delete(let path, _):
                let earlier = exists.updateValue(false, forKey: path)
                let isCounted = earlier ?? (paths[path] != nil)
                if isCounted { growth -= size(of: path) }
            case .create, .set, .check: break
            }
        }
    }

    /// Counts a request that is about to be sent. Pass the result to ``complete(_:_:)``.
    mutating func begin(_ operations: [Transaction.Operation]) -> Change {
        let created = operations.reduce(0) { total, operation in
            guard case .create(let path, _, let mode, _) = operation, mode.isEphemeral else { return total }
            return total + size(of: path, isSequential: mode.isSequential)
        }
        bytes += created
        return Change(operations: operations, bytes: created, start: clock)
    }

    /// Replaces the bytes that were counted for a request in flight with its effect on the session's ephemeral paths.
    /// Their total is an upper bound, so if the outcome is unknown, the creates are assumed to have succeeded and the
    /// deletes to have failed.
    mutating func complete(_ change: Change, _ result: RequestResult) {
        bytes -= change.bytes
        if case .failure(let failure) = result, !failure.outcomeIsUnknown { return }
        var created: Set<NodePath> = []
        for (index, operation) in change.operations.enumerated() {
            switch (operation, result) {
            case (.create(let path, _, let mode, _), _) where mode.isEphemeral:
                guard let name = mode.isSequential ? result.createdPath(at: index) : path else {
                    recordUnnamed(withPrefix: path)
                    continue
                }
                record(name)
                created.insert(name)
            case (.delete(let path, _), .success):
                // Responses can be recorded out of order, so keep a znode that another request has recorded since
                // this one started. A znode that this request has created was recorded just now, and must be removed.
                remove(path, recordedBy: created.contains(path) ? clock : change.start)
            default: break
            }
        }
    }

    mutating func record(_ path: NodePath) {
        clock += 1
        if paths.updateValue(clock, forKey: path) == nil { bytes += size(of: path) }
    }

    mutating func recordUnnamed(withPrefix prefix: NodePath) {
        unnamed[prefix, default: 0] += 1
        bytes += size(of: prefix, isSequential: true)
    }

    private mutating func remove(_ path: NodePath, recordedBy time: UInt64) {
        guard let recorded = paths[path], recorded <= time else { return }
        paths[path] = nil
        bytes -= size(of: path)
    }

    // MARK: Audits

    var snapshot: Snapshot { Snapshot(paths: Array(paths.keys), unnamed: unnamed, start: clock) }

    /// Records that the session did not own `path` at some point after the snapshot was taken.
    mutating func recordMissing(_ path: NodePath, since snapshot: Snapshot) {
        remove(path, recordedBy: snapshot.start)
    }

    /// Replaces the snapshot's unnamed znodes that have this prefix with the ones that were found.
    mutating func recordNames(_ found: [NodePath], forPrefix prefix: NodePath, in snapshot: Snapshot) {
        for path in found { record(path) }
        guard let count = snapshot.unnamed[prefix], let total = unnamed[prefix] else { return }
        unnamed[prefix] = total > count ? total - count : nil
        bytes -= count * size(of: prefix, isSequential: true)
    }
}

extension RequestResult {
    /// Returns the path that the operation with this index created, or `nil` if the response does not contain it.
    fileprivate func createdPath(at index: Int) -> NodePath? {
        switch self {
        case .success(.created(let path, _)): path
        case .success(.committed(let results)) where results.indices.contains(index):
            if case .created(let path) = results[index] { path } else { nil }
        default: nil
        }
    }
}
