@testable import ZooKeeper

/// A session of twelve seconds that asks when its upkeep says so. Its servers answer in order. Times are in seconds.
struct UpkeepCourse {
    private struct Request {
        var sent: Double
        var isWrite: Bool
        var isUpkeep: Bool
    }

    var upkeep: Session.Upkeep
    private(set) var now = 0.0
    /// When a holder was told to stop.
    var lost: Double?
    /// How many proofs the upkeep has made.
    private(set) var proofs = 0

    private let start = Uptime.now
    /// How long the servers take for an answer.
    private let latency: Double
    private var underway: [Request] = []
    private var standstill = 0.0..<0.0
    /// When the timer fires. As in a session, the answers to the program's own requests do not set it.
    private var timer = 0.0

    init(stopMargin: Duration? = nil, latency: Double = 0.01) {
        var settings = Session.LeaseSettings()
        settings.stopMargin = stopMargin
        self.latency = latency
        upkeep = Session.Upkeep(settings, timeout: .seconds(12))
        upkeep.clock.sawNoConnection(at: start)
        upkeep.connected(timeout: .seconds(12))
        upkeep.lastQuestion = start
    }

    /// Two locks that were held briefly, and then nothing for so long.
    init(idleFor seconds: Double, latency: Double = 0.01) {
        self.init(latency: latency)
        for time in [0.1, 13.2, 14.4] {
            pass(until: time)
            write()
        }
        pass(until: 14.4 + seconds)
    }

    /// Whether something may begin at once.
    var mayBegin: Bool { upkeep.standing.isValid(at: at(now)) }

    mutating func addNode(isHeld: Bool) {
        var provenNode = Session.ProvenNode(node: .root)
        if isHeld { provenNode.onEnd = { _ in } }
        _ = upkeep.add(provenNode)
        timer = min(timer, due)
    }

    mutating func pass(for seconds: Double) { pass(until: now + seconds) }

    mutating func pass(until end: Double) {
        while true {
            let answer = underway.first.map(answerTime) ?? .infinity
            now = max(now, min(timer, answer, end))
            if let deadline = upkeep.deadline, deadline <= at(now) { lost = lost ?? now }
            if answer <= now {
                let request = underway.removeFirst()
                upkeep.answered(from: at(request.sent), to: at(now), isProof: request.isWrite)
                if request.isWrite, request.isUpkeep { (upkeep.isProofUnderway, timer) = (false, min(timer, due)) }
            } else if now < end {
                if due <= now { ask() }
                timer = due
            } else {
                return
            }
        }
    }

    /// Writes something of the program's, and waits for the answer.
    mutating func write() {
        let request = Request(sent: now, isWrite: true, isUpkeep: false)
        underway.append(request)
        pass(until: answerTime(request))
    }

    /// The connection falls silent, and the next one comes so much later.
    mutating func reconnect(after silence: Double) {
        now += silence
        (underway, upkeep.isProofUnderway) = ([], false)
        upkeep.clock.disconnected()
        upkeep.connected(timeout: .seconds(12))
        upkeep.lastProof = nil
        timer = min(timer, due)
    }

    /// The servers do nothing for so long.
    mutating func standStill(for seconds: Double) {
        standstill = now..<now + seconds
        pass(for: seconds)
    }

    private var due: Double { upkeep.nextQuestion.map { ($0 - start) / .seconds(1) } ?? now }

    private mutating func ask() {
        let isProof = upkeep.beginQuestion(at: at(now))
        if isProof { proofs += 1 }
        underway.append(Request(sent: now, isWrite: isProof, isUpkeep: true))
    }

    private func answerTime(_ request: Request) -> Double {
        let isDelayed = (request.sent..<request.sent + latency).overlaps(standstill)
        return (isDelayed ? standstill.upperBound : request.sent) + latency
    }

    private func at(_ seconds: Double) -> Uptime { start + .seconds(seconds) }
}
