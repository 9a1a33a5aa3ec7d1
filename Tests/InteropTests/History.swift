import ZooKeeperLocks

/// The grants of a pairing, parsed from the log file that all its workers appended to.
struct History {
    struct Grant {
        var isExclusive: Bool
        var worker: Int
        var node: String
        /// The znode's sequence number, or `nil` if the worker has no znode of its own.
        var sequence: Int32?
        /// `nil` for other libraries, which have no fencing tokens.
        var token: FencingToken?
        /// The numbers of the log lines at which the grant began and ended.
        var begin: Int
        var end = Int.max
        /// The counter value read at the start, and the value written or read at the end.
        var from: Int?
        var to: Int?
    }

    struct Malformed: Error {
        var line: String
    }

    private(set) var grants: [Grant] = []

    init(_ text: String) throws {
        var open: [String: Int] = [:]
        for (number, line) in text.split(separator: "\n").enumerated() {
            let fields = line.split(separator: " ").map(String.init)
            guard fields.count >= 4, ["alone", "shared"].contains(fields[1]), let worker = Int(fields[2]) else {
                throw Malformed(line: String(line))
            }
            let key = fields[1...3].joined(separator: " ")
            switch (fields[0], fields.count) {
            case ("begin", 4...5):
                open[key] = grants.count
                grants.append(
                    Grant(
                        isExclusive: fields[1] == "alone", worker: worker, node: fields[3],
                        sequence: Int32(fields[3].suffix(10)),
                        token: fields.count == 5 ? FencingToken(fields[4]) : nil, begin: number))
            case ("end", 6):
                guard let index = open.removeValue(forKey: key), let from = Int(fields[4]), let to = Int(fields[5])
                else { throw Malformed(line: String(line)) }
                grants[index].end = number
                grants[index].from = from
                grants[index].to = to
            default: throw Malformed(line: String(line))
            }
        }
    }

    /// How many grants a worker had.
    func count(of worker: Int) -> Int { grants.count { $0.worker == worker } }

    /// The expected final value of the counter.
    var updates: Int { grants.count { $0.isExclusive } }

    /// The number of pairs of conflicting grants that overlapped.
    var overlaps: Int { count { $0.isExclusive || $1.isExclusive } }

    /// The number of pairs of read grants that overlapped and belonged to different workers.
    var readerOverlaps: Int { count { !$0.isExclusive && !$1.isExclusive && $0.worker != $1.worker } }

    /// Counts the pairs of overlapping grants that satisfy `isCounted`.
    private func count(where isCounted: (Grant, Grant) -> Bool) -> Int {
        var holding: [Grant] = []
        var count = 0
        for grant in grants {
            holding.removeAll { $0.end < grant.begin }
            count += holding.count { isCounted($0, grant) }
            holding.append(grant)
        }
        return count
    }

    /// The number of grants that came after a conflicting grant with a larger sequence number.
    var outOfOrder: Int {
        var largest = Int32.min
        var largestAlone = Int32.min
        return grants.count { grant in
            guard let sequence = grant.sequence else { return true }
            defer {
                largest = max(largest, sequence)
                if grant.isExclusive { largestAlone = max(largestAlone, sequence) }
            }
            return sequence < (grant.isExclusive ? largest : largestAlone)
        }
    }

    /// The number of grants whose token is not larger than that of an earlier conflicting grant.
    var staleTokens: Int {
        var largest = FencingToken(rawValue: .min)
        var largestAlone = largest
        return grants.count { grant in
            guard let token = grant.token else { return true }
            defer {
                largest = max(largest, token)
                if grant.isExclusive { largestAlone = max(largestAlone, token) }
            }
            // A writer keeps its token when it downgrades.
            return grant.isExclusive ? token <= largest : token < largestAlone
        }
    }

    /// The largest number of a semaphore's permits that were held at the same time.
    func peakPermits() throws -> Int {
        var holding: [(end: Int, permits: Int)] = []
        var peak = 0
        for grant in grants {
            // The name ends with `-permits-<count>-<number>`.
            guard let permits = grant.node.split(separator: "-").dropLast().last.flatMap({ Int($0) }) else {
                throw Malformed(line: grant.node)
            }
            holding.removeAll { $0.end < grant.begin }
            holding.append((grant.end, permits))
            peak = max(peak, holding.map(\.permits).reduce(0, +))
        }
        return peak
    }

    /// Readers that saw the counter change.
    var inconsistentReads: Int { grants.count { !$0.isExclusive && $0.from != $0.to } }

    /// The number of times that the lock passed from one worker to another.
    var handovers: Int { zip(grants, grants.dropFirst()).count { $0.worker != $1.worker } }
}
