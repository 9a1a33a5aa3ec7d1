import ZooKeeper

/// The known timing settings of one server.
struct ServerTiming: Hashable, Sendable {
    var name: String
    /// The `tickTime` in the server's response to `conf`; `nil` if it does not allow that command.
    var reportedTick: Duration?
    /// The session timeouts that the server grants.
    var timeouts: ClosedRange<Duration>?
    var isObserver = false
    var isStandalone = false
    var znodeCount: Int32 = 0
    /// `syncLimit` and `initLimit` as durations, which only the `conf` response of an ensemble's member reports.
    var syncTimeout: Duration?
    var initTimeout: Duration?

    /// The reported tick, or else the one that ``timeouts`` implies. By default a server grants 2 to 20 ticks. Any
    /// other ratio means that a limit is configured, and a client cannot find out which one.
    var tick: Duration? {
        if let reportedTick { return reportedTick }
        guard let timeouts, timeouts.upperBound == timeouts.lowerBound * 10 else { return nil }
        return timeouts.lowerBound / 2
    }
}

extension ServerTiming {
    /// Reads the response to `conf`, or negotiates sessions if the server does not allow that command.
    init(of server: ServerProbe, settings: ServerResponse?, mode: String) async {
        func duration(_ name: String) -> Duration? {
            guard let value = settings?[name].flatMap({ Int32($0) }), value > 0 else { return nil }
            return .milliseconds(value)
        }
        self.init(name: server.name, reportedTick: duration("tickTime"), isObserver: mode == "observer")
        isStandalone = mode == "standalone"
        func ticks(_ name: String) -> Duration? {
            settings?[name].flatMap { Int32($0) }.flatMap { count in duration("tickTime").map { $0 * count } }
        }
        syncTimeout = ticks("syncLimit")
        initTimeout = ticks("initLimit")
        if let shortest = duration("minSessionTimeout"), let longest = duration("maxSessionTimeout"),
            shortest <= longest
        {
            timeouts = shortest...longest
        } else {
            timeouts = await server.sessionTimeouts()
        }
    }
}
