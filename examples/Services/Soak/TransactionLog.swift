import Foundation
import ZooKeeperTestKit

/// The servers' on-disk transaction logs, which record when each znode was created and deleted according to the
/// leader's clock.
///
/// The format is that of `FileTxnLog` and `zookeeper.jute` in ZooKeeper's sources, of version 3.6 and later.
struct TransactionLog {
    struct Transaction {
        var zxid: Int64
        /// The time in milliseconds since 1970.
        var time: Int64
        var created: [String] = []
        var deleted: [String] = []
        /// Whether the znodes were deleted because their session ended.
        var endsSession = false
        /// Whether a majority of the servers logged the transaction. If not, it may have been dropped in a leader
        /// change, or have reached a server only in a snapshot.
        var isCommitted = false
    }

    private static let folder: String = "version-2"

    /// The transactions that create or delete znodes, in zxid order.
    private(set) var transactions: [Transaction] = []

    init(_ transactions: [Transaction]) { self.transactions = transactions }

    init(of members: [TestServer]) throws {
        var counts: [Int64: (transaction: Transaction, members: Int)] = [:]
        for member in members {
            var seen: Set<Int64> = []
            let folders = try FileManager.default.contentsOfDirectory(atPath: "\(member.directory)/data").filter {
                $0.hasPrefix(Self.folder)
            }
            for transaction in try folders.flatMap({ try Self.read("\(member.directory)/data/\($0)") })
            where seen.insert(transaction.zxid).inserted {
                counts[transaction.zxid, default: (transaction, 0)].members += 1
            }
        }
        transactions = counts.values.map { transaction, count in
            var transaction = transaction
            transaction.isCommitted = count > members.count / 2
            return transaction
        }.sorted { $0.zxid < $1.zxid }
    }

    /// Empties a stopped member's data directory, but keeps its logs for the checks.
    static func setAsideData(of member: TestServer) throws {
        let path = "\(member.directory)/data/\(folder)"
        try FileManager.default.moveItem(atPath: path, toPath: "\(path)-\(UUID())")
    }

    private static func read(_ directory: String) throws -> [Transaction] {
        try FileManager.default.contentsOfDirectory(atPath: directory).filter { $0.hasPrefix("log.") }.flatMap {
            transactions(inFile: try Data(contentsOf: URL(filePath: "\(directory)/\($0)"), options: .alwaysMapped))
        }
    }

    /// Returns the transactions in one log file that create or delete znodes.
    static func transactions(inFile data: Data) -> [Transaction] {
        data.withUnsafeBytes { transactions(in: Reader(bytes: $0)) }
    }

    private static func transactions(in file: Reader) -> [Transaction] {
        var file = file
        var transactions: [Transaction] = []
        // Skip the file header: magic number, version and database ID.
        file.offset = 16
        while true {
            // The last complete transaction is followed by zeroes or by a partial one.
            guard file.has(12) else { return transactions }
            // Skip the checksum.
            file.offset += 8
            let length = Int(file.int32())
            guard length >= 32, file.has(length + 1) else { return transactions }
            let end = file.offset + length
            // Skip the session ID and the cxid.
            file.offset += 12
            var transaction = Transaction(zxid: file.int64(), time: file.int64())
            add(file.int32(), &file, to: &transaction)
            if !transaction.created.isEmpty || !transaction.deleted.isEmpty { transactions.append(transaction) }
            file.offset = end + 1
        }
    }

    private static func add(_ type: Int32, _ file: inout Reader, to transaction: inout Transaction) {
        switch type {
        // create, create2, createContainer, createTTL
        case 1, 15, 19, 21:
            let node = file.string()
            // The contender that creates a path also creates, deletes and recreates its own znode. That counts as
            // one creation, so the second create cancels the deletion.
            if let index = transaction.deleted.lastIndex(of: node), transaction.created.contains(node) {
                transaction.deleted.remove(at: index)
            } else {
                transaction.created.append(node)
            }
        // delete, deleteContainer
        case 2, 20: transaction.deleted.append(file.string())
        // closeSession
        case -11:
            transaction.endsSession = true
            for _ in 0..<max(0, file.int32()) { transaction.deleted.append(file.string()) }
        // multi
        case 14:
            for _ in 0..<max(0, file.int32()) {
                let type = file.int32()
                // A failed transaction changes nothing, but the operations ahead of the error are logged unchanged.
                guard type != -1 else {
                    transaction.created = []
                    transaction.deleted = []
                    return
                }
                let length = Int(max(0, file.int32()))
                let end = file.offset + length
                add(type, &file, to: &transaction)
                file.offset = end
            }
        default: break
        }
    }

    /// Reads big-endian integers and length-prefixed strings. Reading past the end yields zero or an empty string.
    private struct Reader {
        let bytes: UnsafeRawBufferPointer
        var offset = 0

        func has(_ count: Int) -> Bool { offset + count <= bytes.count }

        mutating func int32() -> Int32 { integer() }
        mutating func int64() -> Int64 { integer() }

        private mutating func integer<T: FixedWidthInteger>() -> T {
            guard has(MemoryLayout<T>.size) else { return 0 }
            defer { offset += MemoryLayout<T>.size }
            return T(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: T.self))
        }

        mutating func string() -> String {
            let length = Int(max(0, int32()))
            guard has(length) else { return "" }
            defer { offset += length }
            return String(decoding: bytes[offset..<(offset + length)], as: UTF8.self)
        }
    }
}
