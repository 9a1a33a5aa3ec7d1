import FoundationEssentials
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks
import ZooKeeperTestKit
import _ZooKeeperProcessControl

/// Tests a semaphore whose contending processes are killed with `kill -9`. Set `CROWD_SECONDS` to run for longer.
@Suite(.startsServers, .serialized) struct KilledPermitsTests {
    private static let permits = 7
    private static let timeout = Duration.seconds(2)
    private static let processes = 20
    private static let contenders = 10

    private static var seconds: Int { getenv("CROWD_SECONDS").flatMap { Int(String(cString: $0)) } ?? 15 }

    /// Runs one process of contenders until it exits or is killed. A kill is logged before the signal is sent.
    private static func work(
        _ servers: String, _ file: String, until end: Int64, killedAfter delay: Duration? = nil
    ) async throws -> TerminationStatus {
        let program = try BuiltProgram("test-worker")
        let timeout = timeout.milliseconds
        let result = try await Subprocess.run(
            .name("env"),
            arguments: [
                program.path, "permits", servers, file, "\(timeout)", "\(permits)", "\(contenders)", "\(end)",
            ],
            input: .none, output: .discarded, error: .currentStandardError
        ) { execution in
            guard let delay else { return }
            try await Task.sleep(for: delay)
            let pid = execution.processIdentifier.value
            let line = "\(now()) \(pid) 0 kill\n"
            let descriptor = open(file, O_WRONLY | O_APPEND | O_CLOEXEC)
            _ = line.withCString { write(descriptor, $0, strlen($0)) }
            close(descriptor)
            kill(pid, SIGKILL)
        }
        return result.terminationStatus
    }

    private static func now() -> Int64 { ThisProcess.bootTime / 1_000_000 }

    @Test(
        .enabled(if: !Sanitizer.isOn, "a sanitizer makes handovers between twenty processes too slow"),
        .toleratesSchedulingDelay(upTo: .milliseconds(50)))
    func permitCountSurvivesKilledHolders() async throws {
        let file = "/tmp/permits-\(getpid())-\(Self.now())"
        defer { unlink(file) }
        try await TestServer.with { server in
            let servers = server.connectString
            let start = Self.now()
            let end = start + Int64(Self.seconds) * 1000
            let kills = Recorder<Int>()
            try await withThrowingTaskGroup { group in
                for number in 0..<Self.processes {
                    group.addTask {
                        // Every fifth process is repeatedly killed and restarted. The others run to the end.
                        while number % 5 == 0, Self.now() < end - 5000 {
                            let delay = Duration.milliseconds(Int.random(in: 6000...18_000))
                            let killed = try await Self.work(servers, file, until: end + 60_000, killedAfter: delay)
                            #expect(killed == .signaled(SIGKILL))
                            kills.append(number)
                        }
                        #expect(try await Self.work(servers, file, until: end) == .exited(0))
                    }
                }
                try await group.waitForAll()
            }
            let text = String(decoding: try Data(contentsOf: URL(filePath: file)), as: UTF8.self)
            let summary = try PermitHistory(text).analyze(
                permits: Self.permits, from: start + 4000, to: end,
                // The session timeout, plus one tick, plus the handover time on a busy machine.
                gracePeriod: Int64(Self.timeout / .milliseconds(1)) + 500 + 500)
            print(
                "\(Self.processes * Self.contenders) contenders in \(Self.processes) processes, \(kills.all.count) kills:",
                "\(summary.grants) grants, at most \(summary.most) of \(Self.permits) permits at a time;",
                "in \(summary.checkedTime) ms outside grace periods, a permit was unused for \(summary.gaps) ms (longest gap: \(summary.longestGap) ms)"
            )
            #expect(summary.mostValid <= Self.permits)
            #expect(summary.mostValid == Self.permits, .timing)
            #expect(summary.most == Self.permits, .timing)
            #expect(summary.checkedTime > 1000, .timing)
            // Permits must keep changing hands however slow the machine is. The gap check applies only to fast
            // machines, because on one that is short of CPU time, some permit is always being handed over.
            #expect(summary.grants > 2 * Self.seconds, .timing)
            let isQuickEnough = summary.grants >= 12 * Self.seconds
            if !isQuickEnough { print("too few grants to tell an unused permit from one that is being handed over") }
            #expect(!isQuickEnough || summary.longestGap < 1500, .timing)
            try await ZooKeeperClient.with(.quiet(servers)) { client in
                // A process killed at the very end leaves the queue when its session expires. That takes at most the
                // session timeout plus one tick, plus a margin for a busy machine.
                let killed = ContinuousClock.now
                for try await queue in client.queueChanges(of: try NodePath("/permits")) where queue.entries.isEmpty {
                    break
                }
                #expect(ContinuousClock.now - killed < Self.timeout + .milliseconds(1500), .timing)
            }
        }
    }
}

/// The grants, releases and kills that all processes logged to the shared file.
struct PermitHistory {
    struct Summary {
        var grants = 0
        /// The largest number of bodies that ran at the same time.
        var most = 0
        /// The same, counting each body only while its lease was valid.
        var mostValid = 0
        /// The total milliseconds outside the grace periods, during which the server may not yet have noticed a kill.
        var checkedTime: Int64 = 0
        /// The longest stretch of the checked time in which a permit was unused while contenders waited. `gaps` is the
        /// total of all such stretches.
        var longestGap: Int64 = 0
        var gaps: Int64 = 0
    }

    private struct Holder: Hashable {
        var process: Int32
        var contender: Int
    }

    private enum Event {
        case begin(Holder), end(Holder), kill(Int32)
    }

    private var events: [(time: Int64, event: Event)] = []
    private var validityChanges: [(time: Int64, change: Int)] = []
    private var openLeases: [Holder: (start: Int64, expiry: Int64)] = [:]

    private mutating func endLease(of holder: Holder, at time: Int64) {
        guard let lease = openLeases.removeValue(forKey: holder), lease.start < min(time, lease.expiry) else { return }
        validityChanges += [(lease.start, 1), (min(time, lease.expiry), -1)]
    }

    init(_ text: String) throws {
        for line in text.split(separator: "\n") {
            let parts = line.split(separator: " ")
            guard parts.count == 4, let time = Int64(parts[0]), let process = Int32(parts[1]),
                let contender = Int(parts[2])
            else { continue }
            let holder = Holder(process: process, contender: contender)
            switch parts[3] {
            case "begin":
                events.append((time, .begin(holder)))
                openLeases[holder] = (time, time)
            case "expiry": openLeases[holder]?.expiry = time
            case "end":
                events.append((time, .end(holder)))
                endLease(of: holder, at: time)
            case "kill":
                events.append((time, .kill(process)))
                for holder in openLeases.keys where holder.process == process { endLease(of: holder, at: time) }
            default: break
            }
        }
    }

    /// - Parameter gracePeriod: How many milliseconds a killed process may keep its permits through the znodes it left
    ///   in the queue.
    func analyze(permits: Int, from start: Int64, to end: Int64, gracePeriod: Int64) -> Summary {
        var summary = Summary()
        var holders: Set<Holder> = []
        var graceEnd = start
        var last = start
        var gap: Int64 = 0
        for (time, event) in events.sorted(by: { $0.time < $1.time }) where time < end {
            // Account for the interval between the previous event and this one.
            let length = time - max(last, graceEnd)
            if length > 0 {
                summary.checkedTime += length
                gap = holders.count < permits ? gap + length : 0
                if holders.count < permits { summary.gaps += length }
                summary.longestGap = max(summary.longestGap, gap)
            }
            last = time
            switch event {
            case .begin(let holder):
                summary.grants += 1
                holders.insert(holder)
            case .end(let holder): holders.remove(holder)
            case .kill(let process):
                holders = holders.filter { $0.process != process }
                graceEnd = max(graceEnd, time + gracePeriod)
                gap = 0
            }
            if holders.count >= permits { gap = 0 }
            summary.most = max(summary.most, holders.count)
        }
        var valid = 0
        for (_, change) in validityChanges.sorted(by: <) {
            valid += change
            summary.mostValid = max(summary.mostValid, valid)
        }
        return summary
    }
}
