import ZooKeeperFaultKit

/// What a run recorded about its faults, its servers and its long holds. All times count from the start of the run, and
/// servers are numbered from 0.
struct AvailabilityEvidence {
    /// A fault of servers or connections.
    struct Injection: Equatable {
        var fault: Fault
        /// The servers that the fault made unusable.
        var servers: Set<Int>
        var time: Range<Duration>
    }

    struct Hold: Equatable {
        var time: Range<Duration>
        var isLost = false
    }

    /// The records of one worker process, in the order of its journal.
    struct Holder {
        var name: String
        var holds: [Hold] = []
        /// Each change of the connection. The server is `nil` after a disconnection.
        var connections: [(time: Duration, server: Int?)] = []
        /// The periods in which the process did not run, or a thread of its client could not keep up.
        var delays: [Range<Duration>] = []
        var overloads: [Range<Duration>] = []

        func server(at time: Duration) -> Int? { connections.last { $0.time <= time }?.server }
    }

    var injections: [Injection] = []
    /// For each server, the periods in which its ``Witness`` could not commit promptly.
    var serverDelays: [Int: [Range<Duration>]] = [:]
    var holders: [Holder] = []
}

extension AvailabilityEvidence.Holder {
    /// Reads a worker's journal. A holder that is cancelled during a shutdown has not lost its lock.
    ///
    /// - Parameter ports: The port of each server.
    init(name: String, lines: [JournalLine], start: ContinuousClock.Instant, ports: [Int]) {
        self.init(name: name)
        var granted = Duration?.none
        var overloaded = Duration?.none
        var now = Duration.zero
        var isShuttingDown = false
        func endHold(isLost: Bool) {
            if let start = granted.take() { holds.append(.init(time: start..<now, isLost: isLost)) }
        }
        for line in lines {
            // Several threads write the journal, so its timestamps can be slightly out of order.
            now = max(now, line.time - start)
            switch line.content {
            case .happened(let path, let kind) where path.hasPrefix(Paths.longHolds) && !isShuttingDown:
                if case .granted = kind { granted = now }
                if case .cancelled = kind { endHold(isLost: true) }
                if case .bodyEnded = kind { endHold(isLost: false) }
            case .shutdown:
                isShuttingDown = true
                endHold(isLost: false)
            case .paused(let length), .saturated(let length): delays.append((line.time - start - length)..<now)
            case .observed(.connection(let port)): connections.append((now, port.flatMap(ports.firstIndex)))
            case .observed(.overloadBegan): overloaded = now
            case .observed(.overloadEnded): if let start = overloaded.take() { overloads.append(start..<now) }
            default: break
            }
        }
        endHold(isLost: false)
        if let overloaded { overloads.append(overloaded..<now) }
    }
}
