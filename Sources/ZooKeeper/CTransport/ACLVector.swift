#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc

/// The C representation of an ACL.
///
/// `@unchecked Sendable`: the memory is immutable.
final class ACLVector: @unchecked Sendable {
    /// The open ACL, which is cached because most znodes use it.
    private static let open = ACLVector(.sharedOpen)

    let entries: [ACL]
    /// Valid for as long as this object exists.
    let pointer: UnsafePointer<ACL_vector>

    static func of(_ entries: [ACL]) -> ACLVector { entries == open.entries ? open : ACLVector(entries) }

    private init(_ entries: [ACL]) {
        let data = UnsafeMutablePointer<CZooKeeper.ACL>.allocate(capacity: entries.count)
        for (index, entry) in entries.enumerated() {
            let id = Id(scheme: strdup(entry.scheme), id: strdup(entry.id))
            (data + index).initialize(to: CZooKeeper.ACL(perms: entry.permissions.rawValue, id: id))
        }
        let vector = UnsafeMutablePointer<ACL_vector>.allocate(capacity: 1)
        vector.initialize(to: ACL_vector(count: Int32(entries.count), data: data))
        self.entries = entries
        pointer = UnsafePointer(vector)
    }

    deinit {
        for entry in UnsafeBufferPointer(start: pointer.pointee.data, count: entries.count) {
            free(entry.id.scheme)
            free(entry.id.id)
        }
        pointer.pointee.data?.deallocate()
        pointer.deallocate()
    }
}

extension [ACL] {
    /// Calls `body` with the C representation of this ACL, which is valid only during the call.
    func withCVector<R>(_ body: (UnsafePointer<ACL_vector>?) -> R) -> R {
        let vector = ACLVector.of(self)
        return withExtendedLifetime(vector) { body(vector.pointer) }
    }
}
#endif
