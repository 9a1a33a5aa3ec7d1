import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// `zklock change` with a semaphore for each tenant.
@Suite(.startsServers) struct ZklockChangeTests {
    private func use(_ tenants: String..., permits: Int, replacing previous: Int? = nil, _ client: ZooKeeperClient)
        async throws
    {
        for tenant in tenants {
            try await client.semaphore("/t/\(tenant)", permits: permits, replacing: previous ?? permits)
                .withPermits(permits, timeout: .seconds(60)) { _ in }
        }
    }

    @Test func lowerLimitIsRolledBackAndThenApplied() async throws {
        try await withZklock { zklock, client in
            try await use("a", "eu/b", permits: 3, replacing: 7, client)
            try await zklock.check(
                "change --recursive --permits 7 /t", prints: "/t/eu/b: 7 (4 reserved) -> 7", "2 changed")
            try await zklock.check("change --permits 20 /t/large", prints: "created")
            try await zklock.check(
                "change --recursive --dry-run --permits 3 /t", prints: "3 to change", "different counts (7, 20)")
            try await use("a", "eu/b", permits: 7, client)
            try await zklock.check("change --recursive --permits 3 --replacing 7 /t", prints: "2 changed", "1 left")
            try await use("new", permits: 3, replacing: 7, client)
            try await use("a", "eu/b", "new", permits: 3, client)
            try await use("large", permits: 20, client)
        }
    }

    @Test func heldSemaphoreDoesNotStopTheOthers() async throws {
        try await withZklock { zklock, client in
            for path in ["/t/a", "/t/b"] { try await client.changePermits(of: path, to: 7) }
            let lease = try await client.semaphore("/t/a", permits: 7).acquire()
            try await zklock.check(
                "change --recursive --permits 3 --timeout 0 /t", status: 124, prints: "/t/b: 7 -> 3", "1 not confirmed")
            let ended = try await zklock.run(
                ["change", "--recursive", "--permits", "3", "/t"],
                onError: ["waiting for the holders": { _ in await lease.release() }])
            #expect(ended.status == 0 && ended.output == "/t/a: 7 -> 3\n", "\(ended)")
        }
    }

    @Test func changeAtTheWrongLevelIsReported() async throws {
        try await withZklock { zklock, client in
            try await client.changePermits(of: "/t/a", to: 7)
            try await zklock.check("change --permits 3 /t", prints: "created", "add --recursive")
            try await zklock.check(
                "change --recursive --permits 3 --replacing 7 /t/a", status: 125, prints: "omit --recursive")
            try await zklock.check("change --recursive --permits 3 /t", prints: "1 changed")
            try await zklock.check("change --recursive --permits 3 /t", prints: "1 already at 3", "add --replacing")
            try await zklock.check("change --recursive --permits 3 /t/idle", status: 125, prints: "found no semaphores")
            try await zklock.check("change --recursive --permits 3 --replacing 7 /t/idle", prints: "created /t/idle")
            try await use("idle", permits: 7, client)
            #expect(try await zklock.check("change --permits 3 /t/idle").error == "")
        }
    }

    @Test func tenantWithALongHolderKeepsGettingPermits() async throws {
        try await withZklock { zklock, client in
            let semaphore = try client.semaphore("/t/a", permits: 3, replacing: 7)
            let lease = try await semaphore.acquire()
            let useAndRelease: Zklock.Reaction = { _ in
                await #expect(throws: Never.self) {
                    for _ in 0..<50 { try await semaphore.withPermits(1, timeout: .seconds(30)) { _ in } }
                }
                await lease.release()
            }
            let ended = try await zklock.run(
                ["change", "--recursive", "--permits", "3", "/t"], onError: ["waiting for the holders": useAndRelease])
            #expect(ended.status == 0 && ended.error.contains("delay"), "\(ended)")
        }
    }

    @Test func changeFinishesAfterItsReaderHasExited() async throws {
        try await withZklock { zklock, client in
            try await client.changePermits(of: "/t/a", to: 7)
            // `yes` ends when the reader has closed the pipe.
            let script = "(yes; exec env --default-signal=PIPE \"$0\" change --recursive --permits 3 /t 2>&1) | true"
            _ = try await zklock.run(["run", "/other", "--", "sh", "-c", script, zklock.path])
            try await use("a", permits: 3, client)
        }
    }

    @Test func changeOfOnePathReportsWhatItDelays() async throws {
        try await withZklock { zklock, client in
            let lease = try await client.semaphore("/t", permits: 7).acquire()
            let ended = try await zklock.run(
                ["change", "--permits", "3", "--timeout", "2m", "/t"],
                onError: ["delays": { _ in await lease.release() }])
            #expect(ended.status == 0, "\(ended)")
        }
    }

    @Test func tenantWhoseHoldsOverlapIsChanged() async throws {
        try await withZklock { zklock, client in
            let semaphore = try client.semaphore("/t/a", permits: 9, replacing: 7)
            let (first, isAnnounced) = (try await semaphore.acquire(), Promise<Void>())
            let tenant = Task {
                var lease = first
                // Each hold ends only after the next has begun, until the command has announced its delay.
                while isAnnounced.current == nil {
                    guard let next = try await semaphore.tryAcquire(timeout: .seconds(1)) else { continue }
                    await exchange(&lease, with: next).release()
                }
                await lease.release()
            }
            let ended = try await zklock.run(
                ["change", "--recursive", "--permits", "9", "/t"],
                onError: ["delays its calls for up to": { _ in isAnnounced.resolve(()) }])
            isAnnounced.resolve(())
            try await tenant.value
            #expect(ended.status == 0 && ended.output == "/t/a: 7 -> 9\n", "\(ended)")
        }
    }
}
