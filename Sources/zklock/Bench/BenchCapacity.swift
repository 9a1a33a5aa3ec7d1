import ZooKeeper
import _ZooKeeperToolArguments

/// The measured request rate, and the number of clients that would saturate it.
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
    /// A new key also takes a write to delete its path. The clients of a fleet are rarely busy enough to combine writes.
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
