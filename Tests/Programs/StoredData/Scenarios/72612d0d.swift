// The checksum of an exact command, labelled commands, and the times of several pauses.
import ZooKeeper
import ZooKeeperLocks

func configuration(servers: String) -> ZooKeeperClient.Configuration { .init(servers: servers) }

@MainActor func scenario(_ recording: Recording) async throws {
    let client = recording.client
    try await runFromCron("/jobs/exact", label: nil, client)
    try await runFromCron("/jobs/labelled", label: "monthly", client)

    let paused = try await JobInstance("/jobs/paused-twice", client) { _ in }
    await paused.stop()
    for (start, end) in [(time(0, 30), time(1, 30)), (time(2, 10), time(2, 20))] {
        try await paused.advance(to: start)
        try await paused.job.control.pause(reason: "migration", by: "alice")
        try await paused.advance(to: end)
        try await paused.job.control.resume()
    }
}

/// Makes the calls of `zklock run --once-per`.
private func runFromCron(_ path: String, label: String?, _ client: ZooKeeperClient) async throws {
    var firing = Firing(ExternalPeriod(every: .seconds(3600), containing: time(1).milliseconds))
    let identity = JobIdentity(program: "report", invocation: "report db1:5432".utf8, isLabelled: label != nil)
    firing.command = Firing.Command(identity, label: label ?? "report")
    let ledger = try JobLedger(NodePath(path), client: client, label: label ?? "report", acl: [.open])
    try await client.lock(path).withLock { [firing] lease in
        guard let attempt = try await ledger.begin(firing, holding: lease).attempt else { return }
        try await ledger.finish(attempt, failure: nil, after: .milliseconds(1500), holding: lease)
    }
}
