import ZooKeeper
import _ZooKeeperToolArguments

/// The measured request rate, and the number of clients that would saturate it.
///
/// Each client sends about eight requests per session timeout, however many locks it holds. For example, 1,000 clients
/// with a timeout of 12 s send 640 requests per second. A read-write lock takes two writes, like a plain lock, and a
/// call for a few free keys takes up to three. Calls that time out in the queue count too. A client combines its writes
/// only if it has dozens of concurrent calls.
///
/// If the servers' CPU is the bottleneck, use a longer session timeout, and spread the clients over observers. If their
/// memory is, increase the JVM heap on every server, because each stores all the data, and use a garbage collector with
/// short pauses.
///
/// Every write waits for the disk of the transaction log, which also records heartbeats and failed writes. The bytes
/// that a call adds to it vary with your paths, labels, payloads and results. All members log the same writes, so their
/// disks fill at about the same time. After you set `autopurge.purgeInterval=1`, restart the servers one at a time.
/// Each then purges at its start, as well as every hour.
struct BenchCapacity: Sendable {
    enum Subject: String, Sendable {
        /// The requests that keep the session of an idle client alive.
        case reads
        /// The requests that renew the lease of a client that holds a lock or is next in line.
        case writes

        var title: String { "concurrent \(rawValue)" }
    }

    var subject: Subject
    /// Requests per second.
    var rate: Int
    var sessionTimeout: Duration

    private var clients: Int { Int(Double(rate) * (sessionTimeout / .seconds(Session.renewalsPerTimeout))) }
    /// Grants of plain locks per second. Each costs two writes: a create and a delete.
    private var grants: Int { rate / 2 }
    /// While other keys are contended, a new key takes a separate write to delete its path. The clients of a fleet are
    /// rarely busy enough to combine writes.
    private var newKeys: Int { rate / 3 }
    /// A key that several clients use also takes failed attempts to create its path.
    private var contendedKeys: Int { rate / 4 }

    var text: String {
        let load =
            switch subject {
            case .reads: "\(clients) idle clients"
            case .writes:
                "\(grants) grants per second of plain locks, \(newKeys) of new keys or \(contendedKeys) of contended keys, "
                    + "or \(clients) clients that hold a lock or are next in line,"
            }
        return "\(subject.title): \(rate) per second; saturated by \(load) "
            + "at a session timeout of \(sessionTimeout.brief)"
    }

    var json: JSONLine {
        var line = JSONLine(event: subject.rawValue)
        line.add("perSecond", rate)
        line.add("sessionTimeoutMs", sessionTimeout)
        line.add("clients", clients)
        if subject == .writes {
            line.add("grantsPerSecond", grants)
            line.add("newKeysPerSecond", newKeys)
            line.add("contendedKeysPerSecond", contendedKeys)
        }
        return line
    }
}
