/// The identity of a running task.
///
/// `@unchecked Sendable`: the task's handle is only ever compared, which does not access the task.
package struct TaskIdentity: @unchecked Sendable {
    private let task: UnsafeCurrentTask

    /// The calling task, or `nil` outside a task. Read this only in an unstructured task, and drop the value before
    /// that task ends, because the memory of a child task can belong to its parent.
    package static var current: TaskIdentity? { withUnsafeCurrentTask { $0.map(TaskIdentity.init) } }

    /// Whether this is the calling task.
    package var isCurrent: Bool { withUnsafeCurrentTask { $0 == task } }
}
