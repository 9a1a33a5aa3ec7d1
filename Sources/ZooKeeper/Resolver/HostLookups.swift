import Logging
import _ZooKeeperMutex

/// The DNS lookups of one client. Each name is resolved on its own thread, so a slow lookup does not delay the others.
///
/// A lookup cannot be interrupted. Callers therefore share the one that is in flight, so there is at most one thread
/// for each name.
final class HostLookups: Sendable {
    typealias Server = ConnectString.Server
    typealias Handler = @Sendable (HostResolver.LookupResult) -> Void

    private struct Entry {
        /// The lookup that is in flight.
        var running: (start: Uptime, handlers: [Handler])?
        /// The reason why the latest lookup failed.
        var failure: String?
        var hasResult = false
    }

    private let entries = Locked<[Server: Entry]>([:])
    private let resolve: @Sendable (Server) -> HostResolver.LookupResult
    private let logger: Logger

    init(logger: Logger, resolve: @escaping @Sendable (Server) -> HostResolver.LookupResult) {
        self.logger = logger
        self.resolve = resolve
    }

    /// Resolves `server` and calls `handler` with the result. If the process cannot start a thread, the lookup blocks
    /// the calling thread.
    func lookUp(_ server: Server, then handler: @escaping Handler) {
        if HostResolver.isNumeric(server.host) { return handler(resolve(server)) }
        let isFirst = entries.withLock { entries in
            let running = entries[server]?.running ?? (.now, [])
            entries[server, default: Entry()].running = (running.start, running.handlers + [handler])
            return running.handlers.isEmpty
        }
        if isFirst, !DetachedThread.startNow("zk-resolve", { self.run(server) }) { run(server) }
    }

    private func run(_ server: Server) {
        let result = resolve(server)
        let previous = entries.withLock { entries in
            let previous = entries[server] ?? Entry()
            entries[server] = Entry(failure: result.failure, hasResult: true)
            return previous
        }
        if let failure = result.failure, failure != previous.failure {
            logger.report(
                .warning, "host not found",
                metadata: ["zookeeper.host": "\(server.host)", "zookeeper.error": "\(failure)"])
        }
        for handler in previous.running?.handlers ?? [] { handler(result) }
    }

    /// Returns the names whose first lookup is still in flight.
    func pendingNames(of servers: [Server]) -> [String] {
        entries.withLock { entries in servers.filter { entries[$0]?.hasResult == false }.map(\.host) }
    }

    func isResolving(_ server: Server) -> Bool { entries.withLock { $0[server]?.running != nil } }

    /// Returns the servers whose lookup has failed or is in flight.
    func unresolved(of servers: [Server]) -> [Server] {
        entries.withLock { entries in servers.filter { entries[$0]?.failure != nil || entries[$0]?.running != nil } }
    }

    /// Returns the names whose lookup has been in flight for longer than `limit`.
    func slowHosts(of servers: [Server], limit: Duration) -> [String] {
        entries.withLock { entries in
            servers.filter { entries[$0]?.running.map { .now - $0.start > limit } ?? false }.map(\.host)
        }
    }

    /// Describes each lookup that has failed or is in flight.
    func problems(of servers: [Server]) -> [String] {
        entries.withLock { entries in
            servers.compactMap { server in
                guard let entry = entries[server], entry.failure != nil || entry.running != nil else { return nil }
                return "\(server.host): \(entry.failure ?? "the DNS lookup is still pending")"
            }
        }
    }

    /// Discards the results for names that the client no longer uses.
    func keepOnly(_ servers: [Server]) {
        entries.withLock { $0 = $0.filter { servers.contains($0.key) || $0.value.running != nil } }
    }
}
