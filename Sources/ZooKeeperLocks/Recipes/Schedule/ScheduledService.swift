#if ServiceLifecycleSupport
public import ServiceLifecycle
import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// A service that takes part in a scheduled job. See ``ScheduledJob/service(file:line:_:)``.
///
/// A group stops its services one at a time, so the job keeps starting runs while the services after it finish. Such a
/// run can outlast the time that is left for the shutdown, and cannot use a service that has already stopped. To
/// prevent that, list the job last. If you list it after an HTTP server, the server keeps accepting requests until a
/// running body has finished.
///
/// Outside any group, the service returns when the client shuts down. In a group, it waits for that group's shutdown,
/// until three session timeouts after the client has closed.
public struct ScheduledService: Service {
    fileprivate let job: ScheduledJob
    fileprivate let body: @Sendable (Date, Lease) async throws -> Void
    fileprivate let origin: (file: String, line: Int)

    /// Takes part in the job until the service group shuts down. A graceful shutdown lets a running body finish.
    ///
    /// After the schedule's last period, the service only executes requested runs.
    ///
    /// - Throws: Any error thrown by ``ScheduledJob/run(isolation:file:line:_:)``.
    public func run() async throws {
        try await job.run(body, origin: origin, outlivesSchedule: true, isolation: #isolation)
        await job.client.waitForOwnShutdownIfStoppedByGroup()
    }
}

extension ScheduledJob {
    /// Returns a service that you add to every instance's `ServiceGroup`, after the client.
    ///
    /// The parameters are the same as those of ``run(isolation:file:line:_:)``.
    public func service(
        file: String = #fileID, line: Int = #line,
        _ body: @escaping @Sendable (_ scheduledTime: Date, Lease) async throws -> Void
    ) -> ScheduledService {
        ScheduledService(job: self, body: body, origin: (file, line))
    }
}
#endif
