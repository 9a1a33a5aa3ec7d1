/// A list of operations that the server executes atomically and in order. If one operation fails, none is applied.
///
/// ```swift
/// var transaction = Transaction()
/// transaction.check(lockNode)
/// transaction.set(stockNode, data: [UInt8]("41".utf8), version: 7)
/// try await client.commit(transaction)
/// ```
public struct Transaction: Hashable, Sendable {
    package enum Operation: Hashable, Sendable {
        case create(NodePath, data: [UInt8], mode: CreateMode, acl: [ACL])
        case delete(NodePath, version: Int32?)
        case set(NodePath, data: [UInt8], version: Int32?)
        case check(NodePath, version: Int32?)

        package var path: NodePath {
            switch self {
            case .create(let path, _, _, _), .delete(let path, _), .set(let path, _, _), .check(let path, _): path
            }
        }
    }

    /// The result of one operation.
    public enum Result: Hashable, Sendable {
        /// The znode was created at this path, which includes the sequence number if the znode is sequential.
        case created(NodePath)
        /// The znode was deleted.
        case deleted
        /// The data was replaced. The associated value is the znode's new `Stat`.
        case set(Stat)
        /// The znode exists and has the expected version.
        case checked
    }

    package private(set) var operations: [Operation] = []

    /// Creates an empty transaction.
    public init() {}

    package init(_ operations: [Operation]) { self.operations = operations }

    /// Whether the transaction has no operations.
    public var isEmpty: Bool { operations.isEmpty }
    /// The number of operations.
    public var count: Int { operations.count }

    /// Adds an operation that creates a znode.
    ///
    /// The parent znode must exist, or be created earlier in the transaction.
    ///
    /// - Parameters:
    ///   - path: The path of the znode. In a sequential mode, the server appends a sequence number to it.
    ///   - data: The data for the znode.
    ///   - mode: Any mode except the container and TTL modes. The C client cannot create those znodes in a transaction,
    ///     so ``ZooKeeperClient/commit(_:)`` rejects them with ``ZooKeeperError/Code/unimplemented``.
    ///   - acl: The ACL for the znode.
    public mutating func create(
        _ path: NodePath, data: [UInt8] = [], mode: CreateMode = .persistent, acl: [ACL] = [.open]
    ) {
        operations.append(.create(path, data: data, mode: mode, acl: acl))
    }

    /// Adds an operation that deletes a znode.
    ///
    /// - Parameters:
    ///   - path: The path of the znode.
    ///   - version: The expected version of the znode, or `nil` to match any version.
    public mutating func delete(_ path: NodePath, version: Int32? = nil) {
        operations.append(.delete(path, version: version))
    }

    /// Adds an operation that replaces a znode's data.
    ///
    /// - Parameters:
    ///   - path: The path of the znode.
    ///   - data: The new data.
    ///   - version: The expected version of the znode, or `nil` to match any version.
    public mutating func set(_ path: NodePath, data: [UInt8], version: Int32? = nil) {
        operations.append(.set(path, data: data, version: version))
    }

    /// Adds a check that fails the transaction unless the znode exists and, if `version` is given, has that version.
    public mutating func check(_ path: NodePath, version: Int32? = nil) {
        operations.append(.check(path, version: version))
    }
}
