import ToolArguments
import ZooKeeper

/// How many requests the servers answered in a second, and how many clients would use that up.
struct BenchCapacity: Sendable {
    enum Subject: String, Sendable {
        /// What keeps the session of a client that holds nothing.
        case reads
        /// What keeps the lease of a client that holds a lock or is next for one.
        case writes

        var title: String { "many \(rawValue) at once" }
    }

    var subject: Subject
    /// Requests in a second.
    var rate: Int
    var sessionTimeout: Duration

    private var clients: Int { Int(Double(rate) * (sessionTimeout / .seconds(Session.upkeepsPerTimeout))) }
    /// A grant takes a create and a delete.
    private var grants: Int { rate / 2 }

    var text: String {
        let users =
            switch subject {
            case .reads: "\(clients) idle clients"
            case .writes: "\(grants) grants a second, or \(clients) clients that hold or are next,"
            }
        return "\(subject.title): \(rate) a second; used up by \(users) at a session timeout of \(sessionTimeout.brief)"
    }

    var json: JSONLine {
        var line = JSONLine(event: subject.rawValue)
        line.add("perSecond", rate)
        line.add("sessionTimeoutMs", sessionTimeout)
        line.add("clients", clients)
        if subject == .writes { line.add("grantsPerSecond", grants) }
        return line
    }
}
