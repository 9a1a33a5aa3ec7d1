import TestSupport
import Testing

@testable import ZooKeeper

/// Runs an endless burst through a holder's limit, against a model of a server in virtual time.
@Suite(.lightweight) struct HolderLimitTests {
    /// A server that executes requests in order at a given rate. All times are in seconds.
    private struct Model {
        struct Sent {
            let time: Double
            let load: Int32
            let response: Double
        }

        struct Result {
            /// The longest time for which a request, and so a heartbeat, was in flight.
            var longestLatency = 0.0
            var rate = 0.0
        }

        static let sessionTimeout = 12.0

        var rate: Double
        var roundTrip: Double
        var size: Int32 = 300
        var isHolder = true
        private(set) var backlog = RequestBacklog()
        private var inFlight: ArraySlice<Sent> = []
        private var now = 0.0
        /// When the server has executed all requests that were sent.
        private var busyUntil = 0.0

        init(rate: Double, roundTrip: Double) {
            self.rate = rate
            self.roundTrip = roundTrip
        }

        /// The rate that the fixed limits allow.
        var attainableRate: Double {
            let window = min(RequestBacklog.countLimit, RequestBacklog.byteLimit / Int(size))
            return min(rate, Double(window) / roundTrip)
        }

        mutating func pause(for length: Double) { busyUntil += length }

        @discardableResult
        mutating func run(for length: Double) -> Result {
            let start = now
            var result = Result()
            var count = 0
            backlog.recordParked()
            while now < start + length {
                if backlog.canResume(forHolder: isHolder) { send() }
                result.longestLatency = max(result.longestLatency, receive())
                count += 1
            }
            result.rate = Double(count) / (now - start)
            return result
        }

        /// Ends the burst, and sends a single request.
        mutating func becomeQuiet() {
            backlog.finishResuming(hasParkedRequests: false)
            while !inFlight.isEmpty { _ = receive() }
            _ = backlog.add(size)
            backlog.remove(size)
        }

        private mutating func send() {
            while backlog.hasRoom(forHolder: isHolder) {
                busyUntil = max(busyUntil, now + roundTrip / 2) + 1 / rate
                inFlight.append(Sent(time: now, load: backlog.add(size), response: busyUntil + roundTrip / 2))
            }
        }

        /// Handles the next response, and returns its latency.
        private mutating func receive() -> Double {
            let request = inFlight.removeFirst()
            now = max(now, request.response)
            backlog.remove(size)
            backlog.holderLimit.recordResponse(
                size: Int(size), load: Int(request.load), latency: .seconds(now - request.time),
                sessionTimeout: .seconds(Self.sessionTimeout))
            return now - request.time
        }
    }

    private static let rates: [Double] = TestSelection.sample(oneIn: 3, of: [250, 500, 1200, 5000, 20_000, 50_000])
    private static let roundTrips: [Double] = [0.001, 0.02, 0.15]

    /// Expects the requests in flight to take less than a lease tolerates, and the server to be kept busy.
    private func expectSteadyState(_ model: inout Model, sourceLocation: SourceLocation = #_sourceLocation) {
        let result = model.run(for: 2)
        #expect(result.longestLatency < Model.sessionTimeout / 10, sourceLocation: sourceLocation)
        #expect(result.rate > model.attainableRate * 0.85, sourceLocation: sourceLocation)
    }

    /// Runs until the requests that are in flight have completed, and the limit has had a few round trips to adapt.
    private func adapt(_ model: inout Model) {
        let inFlight = Double(max(model.backlog.load, model.backlog.holderLimit.value)) / Double(max(model.size, 512))
        model.run(for: 2 * inFlight / model.rate + 1)
    }

    @Test(arguments: rates, roundTrips) func limitSettlesAtTheServersSpeed(rate: Double, roundTrip: Double) {
        var model = Model(rate: rate, roundTrip: roundTrip)
        let firstWindow = Double(RequestBacklog.countLimit / 4) / rate + roundTrip
        let start = model.run(for: 2 * firstWindow + 0.5)
        #expect(start.longestLatency < max(firstWindow * 1.01, Model.sessionTimeout / 10))
        expectSteadyState(&model)
    }

    @Test(arguments: [250_000.0, 500_000, 5_000_000], [20_000, 200_000])
    func limitSettlesAtTheLinksBandwidth(bytesPerSecond: Double, size: Int32) {
        var model = Model(rate: bytesPerSecond / Double(size), roundTrip: 0.02)
        model.size = size
        model.run(for: 8)
        expectSteadyState(&model)
    }

    @Test(arguments: rates, roundTrips) func limitRecoversAfterAPause(rate: Double, roundTrip: Double) {
        var model = Model(rate: rate, roundTrip: roundTrip)
        adapt(&model)
        model.pause(for: 3)
        model.run(for: 5.5)
        expectSteadyState(&model)
    }

    @Test(arguments: [(20_000.0, 500.0), (1200, 250), (250, 20_000), (500, 5000)], roundTrips)
    func limitFollowsAChangeOfTheRate(rates: (old: Double, new: Double), roundTrip: Double) {
        var model = Model(rate: rates.old, roundTrip: roundTrip)
        adapt(&model)
        model.rate = rates.new
        model.run(for: 1)
        adapt(&model)
        expectSteadyState(&model)
    }

    @Test(arguments: [(0.001, 0.15), (0.15, 0.001)])
    func limitFollowsAChangeOfTheRoundTrip(roundTrips: (old: Double, new: Double)) {
        var model = Model(rate: 20_000, roundTrip: roundTrips.old)
        adapt(&model)
        model.roundTrip = roundTrips.new
        adapt(&model)
        expectSteadyState(&model)
    }

    /// These round trips exceed the usual target, but a lease tolerates them.
    @Test(arguments: [0.7, 0.8, 1.1], [false, true])
    func limitGrowsDespiteALongRoundTrip(roundTrip: Double, beginsDuringBurst: Bool) {
        var model = Model(rate: 20_000, roundTrip: beginsDuringBurst ? 0.15 : roundTrip)
        model.run(for: 1)
        model.roundTrip = roundTrip
        model.run(for: beginsDuringBurst ? 25 : 10)
        #expect(model.run(for: 10 * roundTrip).rate > model.attainableRate * 0.8)
    }

    @Test(arguments: [300, 100_000]) func burstThatFollowsARiseOfTheRoundTripIsNotSlowedDown(size: Int32) {
        var model = Model(rate: 20_000, roundTrip: 0.001)
        model.size = size
        model.run(for: 0.1)
        model.becomeQuiet()
        model.roundTrip = 0.8
        model.run(for: 5)
        #expect(model.backlog.holderLimit.value == RequestBacklog.byteLimit)
    }

    @Test func nextBurstRemembersASlowServerButNotAFastOne() {
        var slow = Model(rate: 250, roundTrip: 0.001)
        adapt(&slow)
        slow.becomeQuiet()
        #expect(slow.backlog.holderLimit.value < HolderLimit.initial / 4)

        var fast = Model(rate: 20_000, roundTrip: 0.001)
        adapt(&fast)
        #expect(fast.backlog.holderLimit.value == RequestBacklog.byteLimit)
        fast.becomeQuiet()
        #expect(fast.backlog.holderLimit.value == HolderLimit.initial)
    }

    @Test func sessionWithoutALockKeepsTheFixedLimit() {
        var model = Model(rate: 250, roundTrip: 0.001)
        model.isHolder = false
        model.run(for: 40)
        #expect(model.backlog.load >= RequestBacklog.byteLimit * 7 / 8)
    }
}
