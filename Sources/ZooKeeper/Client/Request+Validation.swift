extension Request {
    /// The maximum size of the data in a request, in bytes. A server drops the connection if a packet, including the
    /// path and the ACL, exceeds its 1 MiB limit.
    static let maximumDataLength = 1_000_000

    /// The number of bytes to allow for the headers and fixed fields of each operation in a transaction.
    private static var operationOverhead: Int { 64 }

    /// The error that makes this request invalid even without a chroot, or `nil` if there is none.
    package var validationError: ZooKeeperError? { validationError(prefixLength: 0) }

    /// Returns the error that makes this request invalid, or `nil` if it is valid. Call this before passing the request
    /// to a transport. The syntax of paths is not checked here, because `NodePath` validates it on creation.
    ///
    /// - Parameter prefixLength: The number of bytes that the chroot adds to each path.
    package func validationError(prefixLength: @autoclosure () -> Int) -> ZooKeeperError? {
        switch self {
        case .create(let path, let data, let mode, let acl):
            Self.validationError("create", path, data: data, mode: mode, acl: acl)
                ?? Self.validationError("create", creating: path, mode: mode, prefixLength: prefixLength())
        case .set(let path, let data, _):
            Self.validationError("set", path, data: data)
        case .commit(let operations):
            Self.validationError(operations, prefixLength: prefixLength())
        case .delete(let path, _):
            Self.validationError("delete", deleting: path)
        case .setACL(let path, let acl, _):
            Self.validationError("set ACL", path, data: [], acl: acl)
        case .authenticate(let credential):
            credential.validationError
        case .get, .exists, .children, .getACL, .sync, .removeWatches:
            nil
        }
    }

    private static func validationError(_ operations: [Transaction.Operation], prefixLength: Int) -> ZooKeeperError? {
        var total = 0
        for index in operations.indices {
            let (size, isOrdinary) = measure(operations, at: index)
            total += prefixLength + size + operationOverhead
            // Most operations are known to be valid by now, and skip the full validation.
            let mayBeInvalid = !isOrdinary || size > maximumDataLength
            if mayBeInvalid, var error = validationError(operations[index], prefixLength: prefixLength) {
                error.failedOperation = index
                return error
            }
        }
        guard total <= maximumDataLength else {
            return ZooKeeperError(
                .dataTooLarge, operation: "commit",
                detail: "the transaction is \(total) bytes, which exceeds the limit of \(maximumDataLength) bytes")
        }
        return nil
    }

    /// Returns the size of an operation in bytes. If `isOrdinary` is true, its path, mode and ACL are valid, so the
    /// caller needs to check only the size. This method takes an index, because passing the element would copy it.
    private static func measure(_ operations: [Transaction.Operation], at index: Int) -> (size: Int, isOrdinary: Bool) {
        switch operations[index] {
        case .create(let path, let data, let mode, let acl):
            let length = path.string.utf8.count + data.count
            guard acl == .sharedOpen else { return (length + size(of: acl), false) }
            return (length, isAllowedInTransaction(mode) && isBelowRoot(path))
        case .set(let path, let data, _): return (path.string.utf8.count + data.count, true)
        case .delete(let path, _): return (path.string.utf8.count, isBelowRoot(path))
        case .check(let path, _): return (path.string.utf8.count, true)
        }
    }

    /// The root needs the full validation: it cannot be deleted, or created as a sequential znode in a chroot.
    @inline(__always) private static func isBelowRoot(_ path: NodePath) -> Bool { path.string.utf8.count > 1 }

    private static func validationError(_ operation: Transaction.Operation, prefixLength: Int) -> ZooKeeperError? {
        switch operation {
        case .create(let path, let data, let mode, let acl):
            guard isAllowedInTransaction(mode) else {
                return ZooKeeperError(
                    .unimplemented, operation: "commit", path: path,
                    detail: "the C client cannot create container or TTL znodes in a transaction: "
                        + "create the znode in a separate request")
            }
            return validationError("commit", path, data: data, mode: mode, acl: acl)
                ?? validationError("commit", creating: path, mode: mode, prefixLength: prefixLength)
        case .set(let path, let data, _): return validationError("commit", path, data: data)
        case .delete(let path, _): return validationError("commit", deleting: path)
        case .check: return nil
        }
    }

    /// Rejects modes that would crash the process. For these modes the server's response includes a `Stat` after the
    /// path, which the C client misreads as the next result.
    private static func isAllowedInTransaction(_ mode: CreateMode) -> Bool {
        switch mode {
        case .persistent, .persistentSequential, .ephemeral, .ephemeralSequential: true
        case .container, .persistentWithTTL, .persistentSequentialWithTTL: false
        }
    }

    /// Rejects a sequential znode at `/` under a chroot. The server would append the number to the chroot's own name.
    private static func validationError(
        _ operation: String, creating path: NodePath, mode: CreateMode, prefixLength: @autoclosure () -> Int
    ) -> ZooKeeperError? {
        guard path.string.utf8.count == 1, mode.isSequential, prefixLength() > 0 else { return nil }
        return ZooKeeperError(
            .invalidArgument, operation: operation, path: path,
            detail: "a sequential znode at '/' would be created outside the chroot: give it a name, such as '/item-'")
    }

    /// Rejects a request to delete `/`. For a client with a chroot, the server would delete the chroot znode.
    private static func validationError(_ operation: String, deleting path: NodePath) -> ZooKeeperError? {
        guard path == .root else { return nil }
        return ZooKeeperError(.invalidArgument, operation: operation, path: path, detail: "the root cannot be deleted")
    }

    private static func validationError(
        _ operation: String, _ path: NodePath, data: [UInt8], mode: CreateMode = .persistent, acl: [ACL] = .sharedOpen
    ) -> ZooKeeperError? {
        guard data.count <= maximumDataLength else {
            return ZooKeeperError(
                .dataTooLarge, operation: operation, path: path,
                detail: "data is \(data.count) bytes, which exceeds the limit of \(maximumDataLength) bytes")
        }
        guard !acl.isEmpty else {
            return ZooKeeperError(
                .invalidACL, operation: operation, path: path,
                detail: "the ACL is empty: specify at least one entry, such as ACL.open")
        }
        let size = data.count + size(of: acl)
        guard size <= maximumDataLength else {
            return ZooKeeperError(
                .dataTooLarge, operation: operation, path: path,
                detail: "data and ACL total \(size) bytes, which exceeds the limit of \(maximumDataLength) bytes")
        }
        // Skip validation for the default ACL, which most lock requests use and which is known to be valid.
        if acl != .sharedOpen, let detail = acl.lazy.compactMap(\.validationError).first {
            return ZooKeeperError(.invalidACL, operation: operation, path: path, detail: detail)
        }
        switch mode {
        case .persistentWithTTL(let duration), .persistentSequentialWithTTL(let duration):
            // The server's EphemeralType.TTL stores the duration in 40 bits.
            guard (1..<(1 << 40)).contains(duration.milliseconds) else {
                return ZooKeeperError(
                    .invalidArgument, operation: operation, path: path,
                    detail: "the time to live must be between 1 ms and 2^40 - 1 ms, but is \(duration)")
            }
        default: break
        }
        return nil
    }

    /// Returns the number of bytes that an ACL adds to the packet. The default ACL, a single short entry, counts as 0.
    private static func size(of acl: [ACL]) -> Int {
        acl == .sharedOpen ? 0 : acl.reduce(0) { $0 + 12 + $1.scheme.utf8.count + $1.id.utf8.count }
    }
}
