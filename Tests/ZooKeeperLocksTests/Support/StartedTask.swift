import ZooKeeper

/// Runs `operation` in a new task, and returns once it has reached its first suspension.
func startedTask<Value: Sendable>(
    _ operation: @escaping @Sendable () async throws -> Value
) async -> Task<Value, any Error> {
    await TaskStarter().start(operation)
}

private actor TaskStarter {
    private let hasStarted = Promise<Void>()

    func start<Value: Sendable>(
        _ operation: @escaping @Sendable () async throws -> Value
    ) async -> Task<Value, any Error> {
        let task = Task {
            self.hasStarted.resolve(())
            return try await operation()
        }
        // The operation runs on this actor, so this method cannot resume before it suspends.
        await hasStarted.value()
        return task
    }
}
