internal import _ZooKeeperCRuntime

/// The identity of the storage from which a task reads a task-local value.
///
/// Child tasks (`async let`, task groups) read their parent's storage, whereas `Task { }` copies the values into
/// storage of its own (SE-0311). Two running tasks therefore have the same binding only if they belong to the same tree
/// of structured tasks. The standard library offers no other way to distinguish a child task from an unstructured one.
///
/// The language does not guarantee this layout, so compare bindings only if ``identifiesTaskTree`` is `true`.
package struct TaskLocalBinding: Equatable, Sendable {
    let address: UInt

    /// Whether the runtime stores task-local values as described above. It is checked on first use, which binds a
    /// task-local value and so must not be in a cancellation handler.
    package static let identifiesTaskTree = BindingProbe.verify { $0.binding }
}

extension TaskLocal {
    /// The binding from which the current task reads this value, or `nil` if the value is not bound.
    package var binding: TaskLocalBinding? {
        // The runtime identifies a task-local value by the address of this object. No pointer is dereferenced here.
        zookeeper_locks_task_local_storage(Unmanaged.passUnretained(self).toOpaque()).map {
            TaskLocalBinding(address: UInt(bitPattern: $0))
        }
    }
}
