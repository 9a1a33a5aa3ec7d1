import ZooKeeper

extension ZooKeeperClient {
    /// Waits for the next element of a sequence that observes `path`. Returns `nil` at a shutdown that would end a wait.
    ///
    /// - Parameter isFirst: Whether the element is the current value, which a shutdown lets the servers deliver.
    /// - Parameter next: Must return `nil` when it is cancelled.
    func observe<State: Sendable, Element: Sendable, Failure>(
        _ path: NodePath, _ state: inout State, isFirst: Bool, isolation: isolated (any Actor)? = #isolation,
        _ next: @escaping @Sendable (inout State) async throws(Failure) -> Element?
    ) async throws(Failure) -> Element? {
        guard behavior.endsSequencesAtShutdown else { return try await next(&state) }
        let exemption = ShutdownExemption(for: [path], on: self)
        if !isFirst, exemption.endsWait(on: self) { return nil }
        let step = try? await CallPlan.endingAtShutdown(of: self, on: path, immediately: !isFirst, exemption: exemption)
        {
            [state] () async throws(LockError) -> (State, Result<Element?, Failure>) in
            var state = state
            let result = await Result { () async throws(Failure) in try await next(&state) }
            return (state, result)
        }
        // The client may have closed before the wait noticed its shutdown.
        guard let step, isFirst && self.state != .closed || !exemption.endsWait(on: self) else { return nil }
        state = step.0
        return try step.1.get()
    }
}
