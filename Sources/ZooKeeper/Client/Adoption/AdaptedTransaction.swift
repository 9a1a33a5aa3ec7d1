/// An application's transaction, in which the operations that a lock's znodes would make fail are replaced. It is a pure value.
///
/// A create adopts a ``MarkedZnode``, and a delete also deletes a ``KeeperChild``. The client finds those znodes only
/// after the unchanged transaction has failed.
struct AdaptedTransaction: Sendable {
    let original: [Transaction.Operation]
    /// The replacements by the index of the original operation. The last operation of each gives the result.
    var replacements: [Int: [Transaction.Operation]] = [:]

    init(_ original: [Transaction.Operation]) { self.original = original }

    var operations: [Transaction.Operation] {
        replacements.isEmpty ? original : original.indices.flatMap { replacements[$0] ?? [original[$0]] }
    }

    /// The index of the original operation for each of the ``operations``.
    private var originalIndices: [Int] {
        original.indices.flatMap { repeatElement($0, count: replacements[$0]?.count ?? 1) }
    }

    func originalIndex(of index: Int) -> Int? { originalIndices.dropFirst(index).first }

    /// Returns the indices of the creates and deletes that may need a replacement, beginning with `first`.
    ///
    /// That excludes an operation whose znode or keeper an earlier one has already created or deleted.
    func candidates(from first: Int) -> [Int] {
        var changed: Set<NodePath> = []
        return original.indices.filter { index in
            let operation = original[index]
            guard operation.createsOrDeletes, changed.insert(operation.path).inserted else { return false }
            return index >= first && !changed.contains(KeeperChild.path(under: operation.path))
        }
    }

    /// Returns one result for each original operation.
    func results(from adapted: [Transaction.Result]) -> [Transaction.Result] {
        guard !replacements.isEmpty else { return adapted }
        var results = [Transaction.Result](repeating: .checked, count: original.count)
        for (index, result) in zip(originalIndices, adapted) { results[index] = result }
        for index in replacements.keys {
            if case .create(let path, _, _, _) = original[index] { results[index] = .created(path) }
        }
        return results
    }
}
