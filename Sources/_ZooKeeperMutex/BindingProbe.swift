/// Checks how the runtime passes task-local values on, by running a task with each kind of descendant.
///
/// The tasks run on the calling thread, so the check is synchronous and needs no free thread in the cooperative pool.
final class BindingProbe: TaskExecutor {
    typealias Lookup = @Sendable (TaskLocal<Int>) -> TaskLocalBinding?

    @TaskLocal private static var value = 0

    private let jobs = Locked<[UnownedJob]>([])
    private let isVerified = Locked(false)

    /// Returns whether `lookup` finds one binding in a task and its child tasks, and another in an unstructured task.
    static func verify(_ lookup: @escaping Lookup) -> Bool {
        let probe = BindingProbe()
        $value.withValue(1) {
            // A detached task would not inherit the value, and the bodies of locks inherit theirs in the same way.
            _ = Task(executorPreference: probe) { await probe.compareBindings(lookup) }
        }
        while let job = probe.jobs.withLock({ $0.isEmpty ? nil : $0.removeFirst() }) {
            job.runSynchronously(on: probe.asUnownedTaskExecutor())
        }
        return probe.isVerified.withLock { $0 }
    }

    func enqueue(_ job: consuming ExecutorJob) {
        let job = UnownedJob(job)
        jobs.withLock { $0.append(job) }
    }

    private func compareBindings(_ lookup: @escaping Lookup) async {
        guard let own = lookup(Self.$value) else { return }
        async let child = lookup(Self.$value)
        let member = await withTaskGroup(of: TaskLocalBinding?.self) { group in
            group.addTask { lookup(Self.$value) }
            return await group.next() ?? nil
        }
        let unstructured = await Task(executorPreference: self) { lookup(Self.$value) }.value
        let isExpected = await child == own && member == own && unstructured != own
        isVerified.withLock { $0 = isExpected }
    }
}
