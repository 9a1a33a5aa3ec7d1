import Glibc
import Subprocess
import SystemPackage

/// Runs a worker in a child process, and kills it while it holds the lock.
struct WorkerProcess: Sendable {
    var assignment: Assignment

    private var worker: Worker { assignment.worker }

    /// Returns after the process has exited. Failures are reported as events.
    ///
    /// - Parameter onQueued: Called when the worker joins the queue, and on return in case it never did.
    func run(report: @Sendable (Event) -> Void, onQueued: @Sendable () -> Void) async {
        defer { onQueued() }
        defer { if let file = assignment.client.sessionFile { unlink(file) } }
        do {
            let result = try await launch(report, onQueued)
            let exited = ContinuousClock.now
            if let kill = result.closureResult {
                report(
                    Event(
                        worker: worker.number,
                        round: kill.round,
                        instant: exited,
                        kind: .crashed(kill.place, held: exited - kill.acquired, killed: kill.instant)
                    )
                )
                try await assignment.client.closeDeadSession()
            } else if !Task.isCancelled {
                fail("the worker process exited unexpectedly (\(result.terminationStatus))", report)
            }
        } catch {
            if !Task.isCancelled { fail("\(error)", report) }
        }
    }

    private struct Kill {
        var place: Place
        var round: Int
        var acquired: ContinuousClock.Instant
        var instant: ContinuousClock.Instant
    }

    private func launch(
        _ report: (Event) -> Void,
        _ onQueued: () -> Void
    ) async throws -> ExecutionResult<Kill?, SequenceOutput, FileDescriptorOutput> {
        var options = PlatformOptions()
        options.teardownSequence = [.gracefulShutDown(allowedDurationToNextStep: .seconds(3))]
        return try await Subprocess.run(
            // This path works even if the executable has since been moved or rebuilt.
            .path("/proc/self/exe"),
            arguments: Arguments(
                executablePathOverride: "fair-queue",
                remainingValues: [CrashingWorkerCommand.name, try assignment.argument()]
            ),
            platformOptions: options,
            // The pipe stays open while this process is alive. The worker exits when it closes.
            input: .inputWriter,
            output: .sequence,
            error: .currentStandardError
        ) { execution in
            var kill: Kill?
            for try await line in execution.standardOutput.strings() {
                let event = try Event(line: line)
                report(event)
                switch event.kind {
                case .queued:
                    onQueued()
                case .acquired(let place, _) where event.round == worker.crashRound:
                    // Kill the worker while it is in its critical section.
                    try await Task.sleep(for: worker.hold)
                    kill = Kill(place: place, round: event.round, acquired: event.instant, instant: .now)
                    try execution.send(signal: .kill)
                default:
                    break
                }
            }
            return kill
        }
    }

    private func fail(_ reason: String, _ report: (Event) -> Void) {
        report(Event(worker: worker.number, round: worker.crashRound ?? 1, instant: .now, kind: .failed(reason)))
    }
}
