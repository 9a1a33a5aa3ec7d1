import ZooKeeper
import _ZooKeeperMutex

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// Computes and publishes the result while holding the lock.
extension RunOnce {
    /// The number of connection losses after which the client stops resending a result, because the result itself may
    /// be causing the server to close the connection.
    private static let maximumConnectionLosses = 5
    /// The maximum length of a shared error description, in UTF-8 bytes.
    private static let maximumDescriptionLength = 4096

    func run(
        _ compute: (Lease) async throws -> [UInt8], _ call: Call, _ lease: Lease
    ) async throws -> [UInt8] {
        if let bytes = call.localResult { return bytes }
        let evaluator = call.evaluator
        while true {
            // The previous holder may already have stored a result.
            let snapshot = try await lease.perform(on: path) { () async throws(ZooKeeperError) in
                try await readResultForWriting()
            }
            let decision = try await lease.perform(on: path) { () async throws(ZooKeeperError) in
                try await evaluate(snapshot, evaluator)
            }
            if let value = try value(of: decision) { return value }
            let start = ContinuousClock.now
            let bytes: [UInt8]
            do {
                bytes = try await compute(lease)
                guard bytes.count <= Self.maximumLength else {
                    throw RunOnceError.tooLarge(path, length: bytes.count, limit: Self.maximumLength)
                }
            } catch {
                if options.failure == .share, !Task.isCancelled, !error.isCancellation {
                    // If publishing fails, the waiters compute the result themselves. Either way, rethrow the original
                    // error.
                    _ = try? await publish(.failure(Self.description(of: error)), replacing: snapshot, lease)
                }
                throw error
            }
            let isStored = try await store(bytes, replacing: snapshot, lease)
            if evaluator.acceptsSuperseded { call.group.latest.withLock { $0 = (bytes, start) } }
            if isStored || evaluator.acceptsSuperseded { return bytes }
        }
    }

    /// Publishes the result of a computation, and returns `false` if it was invalidated in the meantime.
    private func store(_ bytes: [UInt8], replacing snapshot: RunOnceSnapshot, _ lease: Lease) async throws(LockError)
        -> Bool
    {
        guard client.behavior.recordsFinishedWork else {
            return try await publish(.value(bytes), replacing: snapshot, lease)
        }
        // The application's work has ended, so it is not at fault if this outlasts the lease.
        _ = lease.currentLoss(.ended)
        // The task is not cancelled with the caller.
        return try await Task {
            await Result { () async throws(LockError) in
                let limit = CallPlan(within: client.configuration.requestTimeout)
                return try await publish(.value(bytes), replacing: snapshot, lease, despiteLossUntil: limit)
            }
        }.value.get()
    }

    private static func description(of error: any Error) -> String {
        var text = "\(error)"
        while text.utf8.count > maximumDescriptionLength { text = String(text.prefix(text.count * 3 / 4)) }
        return text
    }

    /// Stores a result, provided that the lease's znode exists and the result's znode has not changed since the
    /// computation started.
    ///
    /// - Parameter limit: Until when to keep trying after the lease has ended. Its znode may still hold the lock.
    /// - Returns: `false` if the result was invalidated during the computation.
    private func publish(
        _ kind: RunOnceRecord.Kind, replacing snapshot: RunOnceSnapshot, _ lease: Lease,
        despiteLossUntil limit: CallPlan? = nil
    ) async throws(LockError) -> Bool {
        let run = RandomUUID.next()
        let record = RunOnceRecord(kind, run: run, owner: .current(label: options.label)).data
        var transaction = Transaction()
        transaction.check(lease.node)
        if snapshot.exists {
            transaction.set(result, data: record, version: snapshot.version)
        } else if options.timeToLive == nil {
            transaction.create(result, data: record, acl: options.acl)
        } else {
            transaction.create(result, acl: options.acl)
            // Only the response to a `set` includes a timestamp.
            transaction.set(result, data: record)
        }
        var losses = 0
        while true {
            let begin = ContinuousClock.now
            let grace = limit.flatMap { !$0.hasExpired && lease.currentLoss() != .sessionExpired ? $0 : nil }
            if grace == nil { try lease.checkHeld() }
            do throws(ZooKeeperError) {
                let results = try await ZooKeeperClient.withDeadline(grace?.deadline?.instant) {
                    () async throws(ZooKeeperError) in
                    try await client.commit(transaction)
                }
                recordTimestamp(of: results, sentAt: begin)
                return true
            } catch {
                switch (error.code, error.failedOperation) {
                case (.noNode, 0):
                    try lease.checkHeld()
                    throw lease.recordDeletedNode()
                case (.nodeExists, _), (.badVersion, _), (.noNode, _):
                    // An earlier attempt may have stored this result even though its response was lost.
                    let plan = lease.isHeld ? nil : grace
                    let found = try await (plan ?? .unlimited).retry(
                        with: client, on: path, lock: lock.path, holding: plan == nil ? lease : nil
                    ) { () async throws(ZooKeeperError) in
                        try await readResult()
                    }
                    if case .value(let bytes) = kind, found.record?.kind == .invalidated,
                        client.behavior.acceptsSupersededResults
                    {
                        await offerToWaiters(.superseded(bytes, basis: snapshot.zxid), replacing: found, lease)
                    }
                    return found.record?.run == run
                default:
                    // Count only requests that were sent, because an unsent request cannot have caused the loss.
                    if error.code == .connectionLost, error.outcomeIsUnknown { losses += 1 }
                    guard error.isRetriable, losses < Self.maximumConnectionLosses else {
                        throw error.code == .cancelled ? .cancelled(path) : .session(error)
                    }
                    await error.pauseIfBusy()
                }
            }
        }
    }

    /// Makes a few attempts to replace an invalidation. If they fail, the waiters compute the result themselves.
    private func offerToWaiters(_ kind: RunOnceRecord.Kind, replacing invalidation: RunOnceSnapshot, _ lease: Lease)
        async
    {
        let record = RunOnceRecord(kind, run: RandomUUID.next(), owner: .current(label: options.label)).data
        var version = invalidation.version
        for _ in 0..<8 {
            var transaction = Transaction()
            transaction.set(result, data: record, version: version)
            do throws(ZooKeeperError) {
                try await client.commit(lease.guard(transaction))
                return
            } catch {
                guard error.code == .badVersion, let found = try? await readResult(), found.record?.kind == .invalidated
                else { return }
                version = found.version
            }
        }
    }

    /// Behaves like ``value(timeout:isolation:file:line:_:)``, but stores the result as JSON and returns the decoded
    /// value.
    ///
    /// - Throws: Any error thrown by ``value(timeout:isolation:file:line:_:)``, or an `EncodingError`. If the stored
    ///   result cannot be decoded, the error is ``LockError/session(_:)`` with the category `misconfigured`, or a
    ///   `DecodingError` before the behaviour version `.v3`.
    public func value<Value: Codable & Sendable>(
        as type: Value.Type,
        timeout: Duration? = nil,
        isolation: isolated (any Actor)? = #isolation,
        file: String = #fileID,
        line: Int = #line,
        _ compute: (Lease) async throws -> Value
    ) async throws -> Value {
        let bytes = try await value(timeout: timeout, isolation: isolation, file: file, line: line) { lease in
            [UInt8](try JSONEncoder().encode(try await compute(lease)))
        }
        do {
            return try JSONDecoder().decode(Value.self, from: Data(bytes))
        } catch  where client.behavior.explainsUndecodableResults {
            var cause = ZooKeeperError(
                .invalidArgument, operation: "run once", path: path,
                detail:
                    "the stored result cannot be decoded as \(type); make that type accept it or, if the work is safe "
                    + "to repeat, use a new path or call invalidate(): \(Self.description(of: error).sanitized)")
            cause.diagnosis = .storedData
            throw LockError.session(cause)
        }
    }
}
