import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// Changes all semaphores under a path, and prints a line for each.
struct RecursiveChange: Sendable {
    // A struct, because Swift 6.3.1 corrupts tuples with such a `Result` in a task group.
    private struct Attempt: Sendable {
        var semaphore: SemaphoreTree.Member
        var result: Result<ResizeOutcome, LockError>
    }

    private struct Progress {
        /// The result of the latest search.
        var found: [SemaphoreTree.Member]
        var changed: Set<NodePath> = []
        var failures: [NodePath: LockError] = [:]
        /// Whether `found` can lack semaphores that were created before the change was recorded.
        var needsSearch: Bool = false
    }

    /// Each change delays its semaphore's later contenders, and sends several writes.
    private static let maximumConcurrentChanges: Int = 32
    /// How long the change first stays in a semaphore's queue, where it delays all later calls.
    static let firstWait: Duration = .seconds(2)
    /// The first pass makes one attempt for each semaphore, so that a few long holders do not delay all other semaphores.
    /// Later passes also find those that clients were creating as the change began.
    private static let passCount: Int = 3

    let path: NodePath
    let permits: Int
    let previous: Int?
    /// The limit for the whole change. With zero, each semaphore is changed only if it is free.
    let timeout: Duration?
    let client: ZooKeeperClient
    private let start: ContinuousClock.Instant = .now

    /// - Returns: `nil` on success.
    func run(isDryRun: Bool) async throws -> ExitStatus? {
        // Validate the number before it is recorded.
        _ = try client.semaphore(path.appending("*"), permits: permits)
        guard let contents = try await search() else {
            Zklock.printMessage("the search under \(path) timed out, so nothing was changed")
            return .notObtained
        }
        var progress = Progress(found: contents.semaphores.filter { $0.path != path })
        try check(contents, foundAny: !progress.found.isEmpty)
        warnAboutDifferentCounts(progress.found)
        let alreadyThere = progress.found.count { $0.permits == permits && !needsChange($0) }
        if isDryRun {
            pending(progress).forEach(report)
            progress.changed = Set(pending(progress).map(\.path))
        } else {
            let counts = previous.map { [$0] } ?? progress.found.map(\.permits) + [permits]
            try await record(replacing: Set(counts), in: contents)
            progress.needsSearch = true
        }
        defer { summarize(progress, alreadyThere: alreadyThere, isDryRun: isDryRun) }
        if !isDryRun { try await runPasses(&progress) }
        let rest = pending(progress)
        if rest.contains(where: { progress.failures[$0.path]?.isTimeout == false }) { return .failed }
        return rest.isEmpty && !progress.needsSearch ? nil : .notObtained
    }

    /// Returns `nil` at the timeout.
    private func search() async throws -> SemaphoreTree.Contents? {
        do throws(ZooKeeperError) {
            return try await ZooKeeperClient.withDeadline(deadline, SemaphoreTree(path, client: client).search)
        } catch {
            if hasExpired, client.state == .connected { return nil } else { throw error }
        }
    }

    private func check(_ contents: SemaphoreTree.Contents, foundAny: Bool) throws {
        guard contents.denied.isEmpty else {
            throw ZklockError("nothing was changed: \(Remedy.message(forUnreadable: contents.denied))")
        }
        if contents.semaphores.first?.path == path {
            let message = "\(path) itself is a semaphore, which is changed only if you omit --recursive"
            guard foundAny else { throw ZklockError("\(message), and no semaphore under it is in use") }
            Zklock.printMessage(message)
        }
        guard foundAny || previous != nil else {
            throw ZklockError(
                "found no semaphores under \(path): check the path, or add --replacing if all of them are idle")
        }
    }

    private func record(replacing counts: Set<Int>, in contents: SemaphoreTree.Contents) async throws {
        if try await SemaphoreTree(path, client: client).recordChange(to: permits, replacing: counts, in: contents) {
            Zklock.printMessage(
                "created \(path), which did not exist: check the path, unless all of its semaphores were idle")
        }
        let others = counts.subtracting([permits]).sorted().map { "\($0)" }.joined(separator: " or ")
        if !others.isEmpty {
            Zklock.printMessage(
                "clients that replace \(others) with \(permits) now create new semaphores under \(path) with \(permits)"
            )
        } else if previous == nil {
            Zklock.printMessage(
                "found no other count under \(path): if idle semaphores still have one, add --replacing")
        }
    }

    private func runPasses(_ progress: inout Progress) async throws {
        for pass in 0..<Self.passCount {
            let busy = pending(progress).filter { progress.failures[$0.path]?.isTimeout == true }
            if pass == 1, timeout != .zero, let first = busy.first {
                Zklock.printMessage(
                    "waiting for the holders of \(first.path)" + (busy.count > 1 ? " and \(busy.count - 1) more" : "")
                        + (remainingTime.map {
                            ", which delays their other calls for up to \($0.brief); omit --timeout to wait outside the queue"
                        } ?? " without delaying other calls"))
            }
            for attempt in await change(pending(progress), repeats: pass > 0) {
                if case .success(.changed) = attempt.result { progress.changed.insert(attempt.semaphore.path) }
                if case .failure(let error) = attempt.result { progress.failures[attempt.semaphore.path] = error }
            }
            guard !hasExpired, let contents = try await search() else { return }
            // A change can take effect although its response came too late.
            let finished = Set(contents.semaphores.filter { $0.permits == permits && $0.reserved == 0 }.map(\.path))
            for semaphore in pending(progress)
            where progress.failures[semaphore.path] != nil && finished.contains(semaphore.path) {
                progress.changed.insert(semaphore.path)
                report(semaphore)
            }
            progress.found = contents.semaphores.filter { $0.path != path }
            progress.needsSearch = false
            if pending(progress).isEmpty { break }
        }
        warnAboutNewReserves(progress.found.filter { progress.changed.contains($0.path) })
    }

    private func summarize(_ progress: Progress, alreadyThere: Int, isDryRun: Bool) {
        let rest = pending(progress)
        for semaphore in rest {
            guard let error = progress.failures[semaphore.path], !Task.isCancelled else { continue }
            Zklock.printMessage("the change of \(semaphore.path) is not confirmed: \(Remedy.message(for: error))")
        }
        if rest.isEmpty, progress.needsSearch {
            Zklock.printMessage("the search for new semaphores under \(path) did not finish; run this command again")
        }
        let skipped = progress.found.filter { $0.permits != permits && !needsChange($0) }.map(\.permits)
        let counts = Set(skipped).sorted().prefix(10).map { "\($0)" }.joined(separator: " or ")
        Zklock.printMessage(
            "semaphores under \(path): \(progress.changed.count) \(isDryRun ? "to change" : "changed"), \(alreadyThere) already at \(permits)"
                + (skipped.isEmpty ? "" : ", \(skipped.count) left at \(counts) because of --replacing")
                + (rest.isEmpty ? "" : ", \(rest.count) not confirmed; run this command again for those"))
    }

    private func pending(_ progress: Progress) -> [SemaphoreTree.Member] {
        progress.found.filter { needsChange($0) && !progress.changed.contains($0.path) }
    }

    private var deadline: ContinuousClock.Instant? { timeout.flatMap { $0 > .zero ? start + $0 : nil } }
    private var remainingTime: Duration? { deadline.map { max(.milliseconds(1), $0 - .now) } ?? timeout }
    private var hasExpired: Bool { deadline.map { .now >= $0 } ?? false }

    private func needsChange(_ semaphore: SemaphoreTree.Member) -> Bool {
        semaphore.permits == permits
            ? semaphore.reserved > 0 : semaphore.permits == (previous ?? semaphore.permits)
    }

    private func change(_ semaphores: [SemaphoreTree.Member], repeats: Bool) async -> [Attempt] {
        await withTaskGroup(of: Attempt.self) { group in
            var rest = semaphores[...]
            var attempts = [Attempt]()
            var running = 0
            while true {
                while running < Self.maximumConcurrentChanges, !hasExpired, !Task.isCancelled,
                    let next = rest.popFirst()
                {
                    group.addTask { await change(next, repeats: repeats) }
                    running += 1
                }
                guard let attempt = await group.next() else { return attempts }
                running -= 1
                attempts.append(attempt)
                if case .success(.changed) = attempt.result { report(attempt.semaphore) }
            }
        }
    }

    /// Changes one semaphore. `repeats` is `false` in the first pass, which waits for at most `firstWait`. If an
    /// enclosing `zklock run` holds the semaphore, the change does not wait, because it would wait for itself.
    private func change(_ semaphore: SemaphoreTree.Member, repeats: Bool) async -> Attempt {
        let isNested = await NestedLock.isHeldByEnclosingRun(on: semaphore.path, client)
        if let limit = [isNested ? .zero : remainingTime, repeats ? nil : Self.firstWait].compactMap(\.self).min() {
            return await attempt(semaphore, waitingAtMost: limit)
        }
        let begin = ContinuousClock.now
        while true {
            // Without a deadline, there is time to let the current holders finish before delaying any call.
            for holder in await holders(of: semaphore.path) {
                _ = await client.waitUntilDeleted(holder, within: .seconds(Int32.max))
            }
            // If holds overlap, the change succeeds only by delaying new calls for as long as one hold lasts.
            let limit = Self.firstWait + (.now - begin) * 2
            if await !holders(of: semaphore.path).isEmpty {
                Zklock.printMessage(
                    "\(semaphore.path) has new holders, so the change delays its calls for up to \(limit.brief)")
            }
            let attempt = await attempt(semaphore, waitingAtMost: limit)
            guard case .failure(let error) = attempt.result, error.isTimeout else { return attempt }
        }
    }

    private func holders(of path: NodePath) async -> [QueueEntry] {
        (try? await client.queue(of: path))?.holders.filter { !$0.isPermitReserve } ?? []
    }

    private func attempt(_ semaphore: SemaphoreTree.Member, waitingAtMost limit: Duration) async -> Attempt {
        do {
            let outcome = try await client.resizeSemaphore(
                semaphore.path.string, to: permits, from: semaphore.permits, timeout: limit)
            return Attempt(semaphore: semaphore, result: .success(outcome))
        } catch {
            return Attempt(semaphore: semaphore, result: .failure(error))
        }
    }

    private func warnAboutDifferentCounts(_ semaphores: [SemaphoreTree.Member]) {
        let counts = Set(semaphores.map(\.permits)).subtracting([permits]).sorted()
        guard previous == nil, counts.count > 1 else { return }
        let list = counts.prefix(10).map { "\($0)" }.joined(separator: ", ")
        Zklock.printMessage(
            "warning: the semaphores under \(path) have different counts (\(list)), and all of them get \(permits); "
                + "--replacing selects those with one count")
    }

    private func report(_ semaphore: SemaphoreTree.Member) {
        let reserve = semaphore.reserved > 0 ? " (\(semaphore.reserved) reserved)" : ""
        Zklock.writeOutput("\(semaphore.path): \(semaphore.permits)\(reserve) -> \(permits)".sanitized + "\n")
    }

    private func warnAboutNewReserves(_ semaphores: [SemaphoreTree.Member]) {
        guard let first = semaphores.first(where: { $0.reserved > 0 }) else { return }
        Zklock.printMessage(
            "warning: clients that replace \(first.permits) with \(first.permits - first.reserved) permits are still running, and "
                + "have lowered the limit again, for example of \(first.path); run this command again when they have exited"
        )
    }
}
