import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// What the process does that has the turn to compute.
extension RunOnce {
    /// The number of lost connections after which a result is not sent again: it may be the reason why the servers
    /// close them.
    private static let maximumLosses = 5
    /// The longest description of an error that is shared, in UTF-8 bytes.
    private static let maximumDescription = 4096

    func run(
        _ compute: (Lease) async throws -> [UInt8], _ judgement: RunOnceJudgement, _ lease: Lease
    ) async throws -> [UInt8] {
        while true {
            // The previous process may have left a result.
            let view = try await ask(.whileHeld(lease)) { () async throws(ZooKeeperError) in try await lookForOwn() }
            let verdict = try await ask(.whileHeld(lease)) { () async throws(ZooKeeperError) in
                try await judged(view, judgement)
            }
            if let value = try value(of: verdict) { return value }
            let bytes: [UInt8]
            do {
                bytes = try await compute(lease)
                guard bytes.count <= Self.maximumLength else {
                    throw RunOnceError.tooLarge(path, length: bytes.count, limit: Self.maximumLength)
                }
            } catch {
                if options.failure == .share, !Task.isCancelled, !error.saysNoMoreThanCancelled {
                    // If this fails, the waiters compute. The caller must see its own error.
                    _ = try? await publish(.failure(Self.description(of: error)), over: view, lease)
                }
                throw error
            }
            if try await publish(.value(bytes), over: view, lease) { return bytes }
        }
    }

    private static func description(of error: any Error) -> String {
        var text = "\(error)"
        while text.utf8.count > maximumDescription { text = String(text.prefix(text.count * 3 / 4)) }
        return text
    }

    /// Stores a result, provided that the lease is held at that very moment and the znode is as it was when the
    /// computation began.
    ///
    /// - Returns: `false` if somebody has invalidated the result since then.
    private func publish(
        _ kind: RunOnceRecord.Kind, over view: RunOnceView, _ lease: Lease
    ) async throws(LockError) -> Bool {
        let run = RandomUUID.next()
        let record = RunOnceRecord(kind, run: run, owner: .current(label: options.label)).data
        var transaction = Transaction()
        transaction.check(lease.node)
        if view.exists {
            transaction.set(result, data: record, version: view.version)
        } else if options.timeToLive == nil {
            transaction.create(result, data: record, acl: options.acl)
        } else {
            transaction.create(result, acl: options.acl)
            // Only the result of this operation tells the time.
            transaction.set(result, data: record)
        }
        var losses = 0
        while true {
            try lease.checkHeld()
            let begin = ContinuousClock.now
            do throws(ZooKeeperError) {
                noteTime(of: try await client.commit(transaction), sentAt: begin)
                return true
            } catch {
                switch (error.code, error.failedOperation) {
                case (.noNode, 0):
                    try lease.checkHeld()
                    throw .lost(lease.path, .nodeDeleted, token: lease.fencingToken)
                case (.nodeExists, _), (.badVersion, _), (.noNode, _):
                    // An earlier attempt may have stored this very result, and its answer was lost.
                    let found = try await ask(.whileHeld(lease)) { () async throws(ZooKeeperError) in try await look() }
                    return found.record?.run == run
                default:
                    // A request that was never sent cannot be the reason why a connection was lost.
                    if error.code == .connectionLost, error.outcomeIsUnknown { losses += 1 }
                    guard error.isRetriable, losses < Self.maximumLosses else {
                        throw error.code == .cancelled ? .cancelled(path) : .session(error)
                    }
                    await error.pauseIfBusy()
                }
            }
        }
    }

    /// Returns the result decoded from JSON. Works like ``value(timeout:isolation:file:line:_:)`` otherwise.
    ///
    /// - Throws: What ``value(timeout:isolation:file:line:_:)`` throws, and `EncodingError` or `DecodingError`.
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
        return try JSONDecoder().decode(Value.self, from: Data(bytes))
    }
}
