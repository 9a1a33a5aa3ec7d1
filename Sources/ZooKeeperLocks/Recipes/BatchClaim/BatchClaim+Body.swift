import Locking
import ZooKeeper

extension BatchClaim {
    /// Claims up to `count` of `items`, and runs `body` with those that were obtained, even if there are none.
    ///
    /// The body runs on the caller's actor, in a task of its own. The task is cancelled when the batch is lost. If the
    /// batch is lost before the body begins, the body is not run.
    ///
    /// Items that the body has not released are released when it has ended. If the body returned, the items that it
    /// still held are released cleanly. The next owners of all others are told that this one did not finish.
    ///
    /// - Throws: What ``claim(_:upTo:timeout:file:line:)`` throws; what `body` throws; ``LockError/lost(_:_:token:)``
    ///   for an item that was lost with the batch, unless the body ended with an error of its own. A
    ///   `CancellationError` does not count as one.
    public func withBatch<R>(
        of items: [String],
        upTo count: Int,
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ body: (ClaimedBatch) async throws -> sending R
    ) async throws -> sending R {
        let batch = try await claim(items, upTo: count, timeout: timeout, file: file, line: line)
        return try await batch.run(body, isolation: isolation)
    }
}

extension ClaimedBatch: BodyRunner {
    var client: ZooKeeperClient { recipe.client }
    var endsWithService: Bool { false }

    /// Returns the error for the first item that was lost with the batch.
    func lossError(_ stage: BodyStage) -> LockError? {
        let loss = lossByNow()
        return core.withLock { core in
            core.tenure.bodyStage = stage
            if stage == .over { core.heldAtTheEnd = Set(core.places.indices.filter { core.places[$0] == .held }) }
            guard let loss, let first = core.places.indices.first(where: { core.places[$0] != .released }) else {
                return nil
            }
            return .lost(claimed[first].paths.claim, loss, token: items[first].fencingToken)
        }
    }

    func stopWhenOver(_ stop: @escaping @Sendable () -> Void) -> BodyStopID {
        BodyStopID(lossHandler: onLoss { _ in stop() })
    }

    func forgetStop(_ id: BodyStopID) { forgetLossHandler(id.lossHandler) }

    func giveBack(after end: BodyEnd) async {
        switch end {
        case .notBegun: await giveBack()
        case .failed: await release { _ in false }
        case .finished:
            let held = core.withLock(\.heldAtTheEnd) ?? []
            await release { held.contains($0) }
        }
    }
}
