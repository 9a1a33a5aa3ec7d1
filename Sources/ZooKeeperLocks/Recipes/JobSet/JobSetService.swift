#if ServiceLifecycleSupport
public import ServiceLifecycle
import ZooKeeper

#if canImport(FoundationEssentials)
public import FoundationEssentials
#else
public import Foundation
#endif

/// A service that takes part in the jobs of a set. See ``JobSet/service(file:line:_:)``.
///
/// List it last in its group, for the same reasons as a ``ScheduledService``.
public struct JobSetService: Service {
    fileprivate let set: JobSet
    fileprivate let body: JobSetInstance.Body
    fileprivate let origin: JobRunner.Origin

    /// Takes part in the jobs until the service group shuts down. A graceful shutdown lets the running bodies finish.
    ///
    /// - Throws: Any error thrown by ``JobSet/run(file:line:_:)``.
    public func run() async throws {
        try await set.run(file: origin.file, line: origin.line, body)
        await set.client.waitForOwnShutdownIfStoppedByGroup()
    }
}

extension JobSet {
    /// Returns a service that you add to every instance's `ServiceGroup`, after the client.
    ///
    /// The parameters are the same as those of ``run(file:line:_:)``.
    public func service(
        file: String = #fileID, line: Int = #line,
        _ body: @escaping @Sendable (_ key: String, _ scheduledTime: Date, Lease) async throws -> Void
    ) -> JobSetService {
        JobSetService(set: self, body: body, origin: (file, line))
    }
}
#endif
