import ZooKeeper
import ZooKeeperLocks

/// A single operation, used to check that one version of this package can read what another version has stored.
///
/// The command prints its outcome and then keeps whatever it acquired until it is told to continue.
///
///     interop-worker SERVERS PATH COMMAND TEXT
struct OneShotCommand {
    enum Kind: String {
        /// Acquires the read lock, using the text as both label and payload.
        case read
        /// Prints the queue entries.
        case look
        /// Acquires the lock, waits for a revocation request and prints its reason.
        case heed
        /// Sends a revocation request to the holder and prints the holder's label.
        case revoke
        /// Becomes the leader, using the text as its data.
        case lead
        /// Prints the leader's data.
        case leader
        /// Acquires one permit. The text is the total number of permits.
        case permits
        /// Each time it is told to continue, alternately acquires and releases some of six permits. The text is how
        /// many.
        case weighted
        /// Acquires one stripe and prints its name. The text is the number of stripes.
        case stripes
        /// Claims an item and releases it as unfinished.
        case claim
        /// Prints the stored result, or stores and prints the text if there is none.
        case once
        /// Like `once`, but the result is too large. It prints whether the body has run.
        case overflow
        /// Like `once`, but the body reports that it is computing, and returns only when the worker is resumed.
        case compute
        /// Reports whether another worker is computing the result, and is then like `once`.
        case follow
        /// Like `request`, but the session ends during the body.
        case crash
        /// Invalidates the stored result so that the next caller recomputes it.
        case invalidate
        /// Computes the text as the result, but invalidates it during that computation.
        case supersede
        /// Like `once`, for a result under the path and with any text after a colon as the fingerprint.
        case request
        /// Like `request`, but the body fails.
        case fail
        /// Removes all results under the path, and prints their number.
        case remove
        /// Runs a `SharedJob`. The text is its failing remainder.
        case job
        /// Runs the `RolledBackRecipes`. The text is their round.
        case recipes
    }

    private let servers: String
    private let path: String
    private let kind: Kind
    private let text: String

    init?(_ arguments: [String]) {
        guard arguments.count == 5, let kind = Kind(rawValue: arguments[3]) else { return nil }
        (servers, path, self.kind, text) = (arguments[1], arguments[2], kind, arguments[4])
    }

    func run() async throws {
        try await ZooKeeperClient.with(InteropWorker.configuration(servers: servers)) { client in
            await report("ready")
            do {
                try await run(client)
            } catch LockError.permitsDisagree(_, _, let found) {
                await report("there are \(found ?? 0)")
            } catch LockError.stripesDisagree(_, _, let found) {
                await report("there are \(found?.count ?? 0)")
            }
        }
    }

    /// Prints the outcome and waits for the signal to continue.
    private func report(_ outcome: String) async {
        await InteropWorker.reportAndWait(outcome)
    }

    private func run(_ client: ZooKeeperClient) async throws {
        var options = DistributedLock.Options()
        options.label = text
        options.payload = Array(text.utf8)
        switch kind {
        case .read:
            try await client.readWriteLock(path, options: options).readLock.withLock { _ in await report("holds") }
        case .look:
            let queue = try await client.queue(of: NodePath(path))
            let entries = queue.entries.map { entry in
                let payload = String(decoding: entry.owner?.payload ?? [], as: UTF8.self)
                return "\(entry.claim) \(entry.owner?.label ?? "nobody") \(payload)"
            }
            await report(entries.joined(separator: ", "))
        case .heed:
            try await client.lock(path, options: options).withLock { lease in
                await report("holds")
                for await case .revocationRequested(let request) in lease.events {
                    return await report("asked: \(request.reason ?? "")")
                }
            }
        case .revoke:
            let holder = try await client.lock(path).revoke(reason: text)
            await report("asked \(holder?.owner?.label ?? "nobody")")
        case .lead:
            var options = LeaderElection.Options()
            options.data = Array(text.utf8)
            try await client.election(path, options: options).withLeadership { _ in await report("leads") }
        case .leader:
            let leader = try await client.election(path).leader()
            await report(String(decoding: leader?.data ?? [], as: UTF8.self))
        case .permits:
            let semaphore = try client.semaphore(path, permits: Int(text) ?? 0)
            let isFree: Void? = try await semaphore.withPermitsIfAvailable { _ in await report("holds") }
            if isFree == nil { await report("none is free") }
        case .weighted:
            let semaphore = try client.semaphore(path, permits: InteropWorker.sharedPermits)
            repeat {
                try await semaphore.withPermits(Int(text) ?? 0) { _ in await report("holds") }
            } while await InteropWorker.reportAndWait("released")
        case .stripes:
            let lock = try client.stripedLock(path, stripes: Int(text) ?? 0)
            let isFree: Void? = try await lock.withLockIfAvailable("row") { lease in
                await report("holds \(lease.path.name)")
            }
            if isFree == nil { await report("taken") }
        case .claim:
            var options = BatchClaim.Options()
            options.label = text
            let batch = try await client.batchClaim(path, options: options).claim(["row"], upTo: 1)
            await batch.release(cleanly: false)
            let attempts = batch.items.map { "attempt \($0.attempt) after \($0.previousOwner?.label ?? "nobody")" }
            await report(attempts.first ?? "taken")
        case .once:
            let result = try await client.runOnce(path).value { _ in Array(text.utf8) }
            await report(String(decoding: result, as: UTF8.self))
        case .compute:
            let result = try await client.runOnce(path).value { _ in
                await report("computing")
                return Array(text.utf8)
            }
            await report(String(decoding: result, as: UTF8.self))
        case .follow:
            let early = try? await client.runOnce(path).value(timeout: .milliseconds(200)) { _ in Array(text.utf8) }
            await report(early == nil ? "waits" : "does not wait")
            let result = try await client.runOnce(path).value { _ in Array(text.utf8) }
            await report(String(decoding: result, as: UTF8.self))
        case .crash:
            _ = try? await client.runOnce(path + "/key").value { _ in
                await client.close()
                throw CancellationError()
            }
            await report("crashed")
        case .overflow:
            var hasRun = false
            _ = try? await client.runOnce(path).value { _ in
                hasRun = true
                return [UInt8](repeating: 0, count: RunOnce.maximumLength + 1)
            }
            await report(hasRun ? "computed" : "rejected")
        case .request, .fail:
            var options = RunOnce.Options()
            options.label = text
            let parts = text.split(separator: ":").map(String.init)
            // The only tested release without jobs has no fingerprints either.
            #if !WITHOUT_SCHEDULED_JOBS
            options.fingerprint = parts.dropFirst().first
            #endif
            do {
                let result = try await client.runOnce(path + "/key", options: options).value { _ in
                    if kind == .fail { throw CancellationError() }
                    return Array((parts.first ?? "").utf8)
                }
                await report(String(decoding: result, as: UTF8.self))
            } catch {
                await report(error is CancellationError ? "failed" : "rejected")
            }
        case .remove:
            #if !WITHOUT_SCHEDULED_JOBS
            await report("removed \(try await client.removeRunOnceResults(under: path, olderThan: .zero))")
            #endif
        case .invalidate:
            try await client.runOnce(path).invalidate()
            await report("done")
        case .supersede:
            let once = try client.runOnce(path)
            var isRepeat = false
            _ = try? await once.value { _ in
                if isRepeat { throw CancellationError() }
                isRepeat = true
                try await once.invalidate()
                return Array(text.utf8)
            }
            await report(isRepeat ? "done" : "not computed")
        case .recipes:
            #if !WITHOUT_SCHEDULED_JOBS
            await report(
                try await RolledBackRecipes(path: path, round: Int(text) ?? 1).run(client).joined(separator: " "))
            #endif
        case .job:
            #if !WITHOUT_SCHEDULED_JOBS
            let instance = Task { try await SharedJob(path: path, failingRemainder: Int(text) ?? 0).run(client) }
            await report("running")
            instance.cancel()
            try await instance.value
            #endif
        }
    }
}
