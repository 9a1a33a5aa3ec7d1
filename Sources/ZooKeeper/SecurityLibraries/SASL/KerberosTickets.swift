#if canImport(Glibc)
import Logging
import _ZooKeeperMutex

/// One principal's tickets for the servers of one client, which are obtained and renewed in the background.
///
/// A renewal fills a new cache, and replaces a server's ticket only once it has the next one. A handshake therefore
/// never waits for a renewal, and a failed renewal loses nothing.
final class KerberosTickets: Sendable {
    private struct Entry {
        var cache: KerberosCache?
        var schedule = TicketSchedule()
    }

    /// The delay before the other servers' tickets are requested, which spares the KDC the requests of brief processes.
    private static let firstDelay = Duration.seconds(1)
    /// How soon a server that is added to the client's list gets its ticket.
    private static let checkInterval = Duration.seconds(5)

    let source: KerberosSource
    let principal: String
    private let server: SASL.KerberosServer
    private let entries = Locked<[KerberosTarget: Entry]>([:])

    /// Starts the renewals, which end when this object is released or the client is closed.
    init(_ source: KerberosSource, principal: String, server: SASL.KerberosServer, scope: SASLScope) {
        self.source = source
        self.principal = principal
        self.server = server
        scheduleCheck(at: .now + Self.firstDelay, scope)
    }

    /// Returns the cache that has an unexpired ticket for `target`.
    func cache(for target: KerberosTarget) -> KerberosCache? {
        entries.withLock { $0[target].flatMap { $0.schedule.expiry > .now ? $0.cache : nil } }
    }

    /// The cache whose ticket expires last, or `nil` if all have expired.
    var newestCache: KerberosCache? {
        entries.withLock { $0.max { $0.value.schedule.expiry < $1.value.schedule.expiry }?.key }.flatMap(cache)
    }

    func record(_ cache: KerberosCache, for target: KerberosTarget, expiry: Uptime) {
        update(target) {
            $0.cache = cache
            $0.schedule.recordTicket(expiringAt: expiry, now: .now)
        }
    }

    func discardTicket(for target: KerberosTarget) { update(target) { $0.schedule.recordRejection(now: .now) } }

    /// Schedules a retry, and returns how many consecutive failures have preceded this one.
    private func recordFailure(for target: KerberosTarget) -> Int {
        let previousEntry = update(target) { $0.schedule.recordFailure(now: .now) }
        return previousEntry.schedule.failures
    }

    /// Returns the previous entry, so that its cache is destroyed outside the lock.
    @discardableResult private func update(_ target: KerberosTarget, _ change: @Sendable (inout Entry) -> Void) -> Entry
    {
        entries.withLock { entries in
            defer { change(&entries[target, default: Entry()]) }
            return entries[target] ?? Entry()
        }
    }

    // MARK: Renewal

    private func scheduleCheck(at time: Uptime, _ scope: SASLScope) {
        TimerThread.shared.schedule(at: time.instant) { [weak self, weak scope] in
            if let scope { self?.check(scope) }
        }
    }

    /// Renews the tickets that are due, and schedules the next check.
    private func check(_ scope: SASLScope) {
        let hostsOfOpenClient = scope.hosts.withLock { $0 }
        // Without an open client, the checks end.
        guard let hosts = hostsOfOpenClient() else { return }
        let targets = Set(hosts.map { KerberosTarget(server, host: $0) })
        let now = Uptime.now
        let requestTimes = entries.withLock { entries in targets.map { entries[$0]?.schedule.nextRequest ?? now } }
        let due = zip(targets, requestTimes).filter { $1 <= now }.map(\.0)
        guard !due.isEmpty else {
            let nextCheck = requestTimes.reduce(now + Self.checkInterval, min)
            return scheduleCheck(at: nextCheck, scope)
        }
        // A renewal can block until the KDC has responded. The immediate check after it finds the next due time.
        DetachedThread.start("zk-kerberos") { [self] in
            renew(due, scope.logger)
            removeExpiredEntries(except: targets, at: now)
            scheduleCheck(at: .now, scope)
        }
    }

    private func removeExpiredEntries(except targets: Set<KerberosTarget>, at now: Uptime) {
        // The closure returns the previous entries, so that their caches are destroyed outside the lock.
        _ = entries.withLock { entries in
            defer { entries = entries.filter { targets.contains($0.key) || $0.value.schedule.expiry > now } }
            return entries
        }
    }

    private func renew(_ targets: [KerberosTarget], _ logger: Logger?) {
        let login = Result { () throws(KerberosError) in try source.credential(for: principal) }
        for target in targets {
            do throws(KerberosError) {
                let credential = try login.get()
                let context = try KerberosContext(source.library, credential.handle, target)
                record(try source.save(credential), for: target, expiry: context.expiry)
            } catch {
                let earlierFailures = recordFailure(for: target)
                // Log only the first of several consecutive failures.
                guard earlierFailures == 0 else { continue }
                logger?.report(
                    .warning, "cannot obtain a new Kerberos ticket for a server; retrying in the background",
                    metadata: ["zookeeper.server": "\(target.name)", "zookeeper.error": "\(error.reason)"])
            }
        }
    }
}
#endif
