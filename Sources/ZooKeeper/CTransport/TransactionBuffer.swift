internal import CZooKeeper

/// The memory for one transaction. The C client reads the operations from it on submission, and writes the results to
/// it when the response arrives.
///
/// `@unchecked Sendable`: one thread fills the buffer and submits the transaction, and another reads it after the C
/// client has received the response. No other thread accesses it.
final class TransactionBuffer: @unchecked Sendable {
    let operations: UnsafeMutablePointer<zoo_op_t>
    let results: UnsafeMutablePointer<zoo_op_result_t>
    private let stats: UnsafeMutablePointer<CZooKeeper.Stat>
    private let kinds: [Transaction.Operation]
    private let chroot: Chroot
    /// Contiguous storage for all paths and data.
    private let bytes: UnsafeMutablePointer<CChar>
    private var used = 0
    private var vectors: [(ACLVector, UnsafeMutablePointer<ACL_vector>)] = []
    /// The buffers that receive the paths of created znodes, by operation index.
    private var created: [Int: UnsafeMutablePointer<CChar>] = [:]

    /// The space reserved for the sequence number that the server appends, which has up to eleven characters.
    private static let sequenceSuffixCapacity = 16

    init(_ kinds: [Transaction.Operation], beneath chroot: Chroot, for c: czk_client) {
        self.kinds = kinds
        self.chroot = chroot
        operations = .allocate(capacity: kinds.count)
        results = .allocate(capacity: kinds.count)
        stats = .allocate(capacity: kinds.count)
        operations.initialize(repeating: zoo_op_t(), count: kinds.count)
        results.initialize(repeating: zoo_op_result_t(), count: kinds.count)
        stats.initialize(repeating: CZooKeeper.Stat(), count: kinds.count)
        let paths = kinds.map { chroot.full($0.path) }
        bytes = .allocate(capacity: zip(kinds, paths).reduce(0) { $0 + Self.size(of: $1.0, at: $1.1) })
        for (index, path) in paths.enumerated() { fill(index, kinds[index], at: path, c) }
    }

    /// Returns the number of bytes that an operation needs: for its path, its data and, if it creates a znode, the path
    /// that the server returns.
    private static func size(of kind: Transaction.Operation, at path: String) -> Int {
        let length = path.utf8.count + 1
        return switch kind {
        case .create(_, let data, _, _): length + data.count + length + sequenceSuffixCapacity
        case .set(_, let data, _): length + data.count
        case .delete, .check: length
        }
    }

    private func fill(_ index: Int, _ kind: Transaction.Operation, at full: String, _ c: czk_client) {
        let operation = operations + index
        let path = full.withBytes { copy($0, padding: 1) }
        switch kind {
        case .create(_, let data, let mode, let acl):
            let capacity = full.utf8.count + 1 + Self.sequenceSuffixCapacity
            let buffer = copy([], padding: capacity)
            created[index] = buffer
            let vector = ACLVector(acl)
            let pointer = UnsafeMutablePointer<ACL_vector>.allocate(capacity: 1)
            pointer.initialize(to: vector.vector)
            vectors.append((vector, pointer))
            c.zoo_create_op_init(
                operation, path, copy(data), Int32(data.count), pointer, mode.flags(c), buffer, Int32(capacity))
        case .delete(_, let version):
            c.zoo_delete_op_init(operation, path, version ?? -1)
        case .set(_, let data, let version):
            c.zoo_set_op_init(operation, path, copy(data), Int32(data.count), version ?? -1, stats + index)
        case .check(_, let version):
            c.zoo_check_op_init(operation, path, version ?? -1)
        }
    }

    private func copy(_ data: [UInt8], padding: Int = 0) -> UnsafeMutablePointer<CChar> {
        data.withUnsafeBufferPointer { copy($0, padding: padding) }
    }

    /// Appends `data` to the buffer, followed by `padding` zero bytes, and returns its address.
    private func copy(_ data: UnsafeBufferPointer<UInt8>, padding: Int) -> UnsafeMutablePointer<CChar> {
        let start = bytes + used
        data.withMemoryRebound(to: CChar.self) {
            if let source = $0.baseAddress { start.initialize(from: source, count: $0.count) }
        }
        (start + data.count).initialize(repeating: 0, count: padding)
        used += data.count + padding
        return start
    }

    /// Returns the result of the transaction. Call this after the C client has written the results of the operations.
    func result(_ status: Int32) -> Result<Reply, TransportError> {
        guard status == 0 else {
            var error = TransportError(status: status)
            // If the server rejected the transaction, the operations before the failed one have status 0, and those
            // after it have "runtime inconsistency".
            let failed = kinds.indices.first { results[$0].err == status }
            if !error.mayBeExecuted { error.failedOperation = failed }
            if status == ZSESSIONEXPIRED.rawValue, let failed, case .create(_, _, let mode, _) = kinds[failed] {
                error.mayBeLocalSession = mode.isEphemeral
            }
            return .failure(error)
        }
        return .success(
            .committed(
                kinds.enumerated().map { index, kind in
                    switch kind {
                    case .create(let path, _, _, _):
                        .created(created[index].map { chroot.relative(String(cString: $0)) } ?? path)
                    case .delete: .deleted
                    case .set: .set(Stat(stats[index]))
                    case .check: .checked
                    }
                }))
    }

    deinit {
        for (_, pointer) in vectors { pointer.deallocate() }
        bytes.deallocate()
        operations.deallocate()
        results.deallocate()
        stats.deallocate()
    }
}
