#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper

/// The memory for one transaction. The C client reads the operations from it on submission, and writes the results to
/// it when the response arrives.
///
/// `@unchecked Sendable`: one thread fills the buffer and submits the transaction, and another reads it after the C
/// client has received the response. No other thread accesses it.
final class TransactionBuffer: @unchecked Sendable {
    let operations: UnsafeMutablePointer<zoo_op_t>
    let results: UnsafeMutablePointer<zoo_op_result_t>
    private let kinds: [Transaction.Operation]
    private let chroot: Chroot
    /// Contiguous storage for all paths, data and metadata.
    private let bytes: UnsafeMutableRawPointer
    /// Keeps the ACLs of the operations alive.
    private let vectors: [ACLVector]

    /// The space reserved for the sequence number that the server appends, which has up to eleven characters.
    private static var sequenceSuffixCapacity: Int { 16 }

    init(_ kinds: [Transaction.Operation], beneath chroot: Chroot, for c: czk_client) {
        self.kinds = kinds
        self.chroot = chroot
        operations = .allocate(capacity: kinds.count)
        results = .allocate(capacity: kinds.count)
        operations.initialize(repeating: zoo_op_t(), count: kinds.count)
        results.initialize(repeating: zoo_op_result_t(), count: kinds.count)
        let size = kinds.indices.reduce(0) { $0 + Self.size(of: kinds[$1], prefixLength: chroot.length) }
        bytes = .allocate(byteCount: size, alignment: MemoryLayout<CZooKeeper.Stat>.alignment)
        var writer = Writer(next: bytes, chroot: chroot)
        for index in kinds.indices { writer.fill(operations + index, from: kinds, at: index, c) }
        vectors = writer.vectors
    }

    /// Returns the number of bytes that an operation needs: for its path, its data and its result.
    private static func size(of kind: Transaction.Operation, prefixLength: Int) -> Int {
        func length(_ path: NodePath) -> Int { prefixLength + path.string.utf8.count + 1 }
        return switch kind {
        case .create(let path, let data, _, _): 2 * length(path) + data.count + sequenceSuffixCapacity
        case .set(let path, let data, _):
            length(path) + data.count + MemoryLayout<CZooKeeper.Stat>.alignment + MemoryLayout<CZooKeeper.Stat>.stride
        case .delete(let path, _), .check(let path, _): length(path)
        }
    }

    /// Writes the arguments of one operation after another.
    private struct Writer {
        var next: UnsafeMutableRawPointer
        let chroot: Chroot
        var vectors: [ACLVector] = []

        /// Takes an index, because passing the element would copy it.
        mutating func fill(
            _ operation: UnsafeMutablePointer<zoo_op_t>, from kinds: [Transaction.Operation], at index: Int,
            _ c: borrowing czk_client
        ) {
            switch kinds[index] {
            case .create(let path, let data, let mode, let acl):
                // The C client writes the created path to a buffer, with any sequence number and a terminating zero.
                let capacity = chroot.length + path.string.utf8.count + 1 + sequenceSuffixCapacity
                c.zoo_create_op_init(
                    operation, add(path), add(data), Int32(data.count), add(acl), mode.flags(c),
                    addZeros(capacity), Int32(capacity))
            case .delete(let path, let version):
                c.zoo_delete_op_init(operation, add(path), version ?? CClient.anyVersion)
            case .set(let path, let data, let version):
                c.zoo_set_op_init(
                    operation, add(path), add(data), Int32(data.count), version ?? CClient.anyVersion, addStat())
            case .check(let path, let version):
                c.zoo_check_op_init(operation, add(path), version ?? CClient.anyVersion)
            }
        }

        private mutating func add(_ path: NodePath) -> UnsafeMutablePointer<CChar> {
            let start = chroot.length == 0 ? path.string.withBytes { add($0) } : chroot.full(path).withBytes { add($0) }
            _ = addZeros(1)
            return start
        }

        private mutating func add(_ data: [UInt8]) -> UnsafeMutablePointer<CChar> {
            data.withUnsafeBufferPointer { add($0) }
        }

        private mutating func add(_ data: UnsafeBufferPointer<UInt8>) -> UnsafeMutablePointer<CChar> {
            defer { next += data.count }
            if let source = data.baseAddress { next.copyMemory(from: source, byteCount: data.count) }
            return next.bindMemory(to: CChar.self, capacity: data.count)
        }

        /// The operations of a transaction usually have the same ACL, and then share its C representation.
        private mutating func add(_ acl: [ACL]) -> UnsafePointer<ACL_vector> {
            if let last = vectors.last, last.entries == acl { return last.pointer }
            let vector = ACLVector.of(acl)
            vectors.append(vector)
            return vector.pointer
        }

        private mutating func addZeros(_ count: Int) -> UnsafeMutablePointer<CChar> {
            defer { next += count }
            return next.initializeMemory(as: CChar.self, repeating: 0, count: count)
        }

        private mutating func addStat() -> UnsafeMutablePointer<CZooKeeper.Stat> {
            let start = next.alignedUp(for: CZooKeeper.Stat.self)
            next = start + MemoryLayout<CZooKeeper.Stat>.stride
            return start.initializeMemory(as: CZooKeeper.Stat.self, repeating: CZooKeeper.Stat(), count: 1)
        }
    }

    /// Returns the result of the transaction. Call this after the C client has written the results of the operations.
    func result(_ status: Int32) -> Result<Reply, TransportError> {
        guard status == 0 else {
            // If the server rejected the transaction, the operations before the failed one have status 0, and those
            // after it have "runtime inconsistency".
            let failed = kinds.indices.first { results[$0].err == status }
            return .failure(TransportError(status: status, ofOperation: failed, in: kinds))
        }
        return .success(.committed(kinds.indices.map(result(ofOperation:))))
    }

    private func result(ofOperation index: Int) -> Transaction.Result {
        switch kinds[index] {
        case .create(let path, _, .persistent, _), .create(let path, _, .ephemeral, _): .created(path)
        case .create: .created(chroot.relative(String(cString: operations[index].create_op.buf)))
        case .delete: .deleted
        case .set: .set(Stat(operations[index].set_op.stat.pointee))
        case .check: .checked
        }
    }

    deinit {
        bytes.deallocate()
        operations.deallocate()
        results.deallocate()
    }
}
#endif
