/// The identity of a running task.
///
/// This is the address that `UnsafeCurrentTask` holds. That type's layout is known only at run time, which would slow
/// down every access to a value that contains it.
package struct TaskIdentity: Equatable, Sendable {
    private let address: UInt

    /// The calling task, or `nil` outside a task. Drop the value before that task ends, because a later task can have
    /// the same address.
    package static var current: TaskIdentity? {
        withUnsafeCurrentTask { task in
            task.map { withUnsafeBytes(of: $0) { TaskIdentity(address: $0.load(as: UInt.self)) } }
        }
    }

    /// Whether this is the calling task.
    package var isCurrent: Bool { self == .current }
}
