import TestSupport
import Testing

@testable import ZooKeeper

/// Applies the rule to modelled handlers in virtual time. All times are in microseconds.
@Suite(.lightweight) struct CancellationPaceTests {
    static let (instant, blocked) = (3, 1 << 40)
    static let durations = [instant, 60, 300, 5_000, 9_000, 11_000, 1_000_000, blocked]

    /// Returns when the last handler begins, and how many threads were started.
    private func run(_ handlers: [Int], stopMargin: Duration = .milliseconds(600)) -> (end: Int, threadCount: Int) {
        let (interval, threadCost) = (10_000, Int(CancellationPace.threadCost / .microseconds(1)))
        var pace = CancellationPace()
        pace.stopMargin = stopMargin
        var threads: [(freeAt: Int, hasJob: Bool)] = []
        var (next, end) = (0, 0)
        for now in stride(from: 0, to: 100_000_000, by: interval) where next < handlers.count {
            let wanted = pace.threadsToAdd(
                waitingCount: handlers.count - next, interval: .microseconds(interval), delay: .microseconds(now))
            // One thread starts the others in turn, and the next check replaces the rest of the request.
            threads += (0..<min(wanted, interval / threadCost)).map { (now + $0 * threadCost, false) }
            (pace.threadCount, pace.finished) = (threads.count, (0, .zero))
            for index in threads.indices {
                while next < handlers.count, case let (time, hasJob) = threads[index], time < now + interval {
                    if hasJob { pace.finished.count += 1 }
                    threads[index] = (time + handlers[next], true)
                    (next, end) = (next + 1, max(end, time))
                }
            }
            pace.finished.cpuTime = .microseconds(Self.instant * pace.finished.count)
        }
        return (next == handlers.count ? end : .max, threads.count)
    }

    @Test(arguments: [1, 2, 60, 1_000, 5_000]) func equalHandlersBeginWithinTheStopMargin(count: Int) {
        for duration in Self.durations {
            #expect(run(Array(repeating: duration, count: count)).end < 600_000, "\(duration)")
        }
    }

    @Test(arguments: [(1, 4_999), (100, 100), (2_500, 2_500), (4_999, 1)])
    func twoKindsOfHandlersBeginWithinTheStopMarginInAnyOrder(firstCount: Int, secondCount: Int) {
        for first in Self.durations {
            for second in Self.durations {
                let handlers = Array(repeating: first, count: firstCount) + Array(repeating: second, count: secondCount)
                #expect(run(handlers).end < 600_000, "\(first), then \(second)")
            }
        }
    }

    /// A thread finishes several jobs before it blocks, which looks like progress.
    @Test(arguments: [2, 10, 200, 3_000]) func blockedHandlersAmongInstantOnesBeginWithinTheStopMargin(period: Int) {
        #expect(run((0..<10_000).map { $0 % period == 0 ? Self.blocked : Self.instant }).end < 600_000)
    }

    /// At every check, the rate so far underestimates the rest.
    @Test func everSlowerHandlersBeginWithinTheStopMargin() {
        #expect(run((1...5_000).map { $0 }).end < 600_000)
        #expect(run((1...5_000).map { $0 * $0 / 100 + 1 }).end < 600_000)
    }

    @Test func shuffledHandlersBeginWithinTheStopMargin() {
        for _ in 0..<20 {
            let kinds = Self.durations.shuffled().prefix(3)
            #expect(run((0..<5_000).map { kinds[$0 % 3] }.shuffled()).end < 600_000, "\(kinds)")
        }
    }

    @Test func shorterMarginGetsEarlierCancellationsAndALongerOneNoLaterOnes() {
        let handlers = Array(repeating: 5_000, count: 1_000)
        #expect(run(handlers, stopMargin: .milliseconds(100)).end < run(handlers).end)
        #expect(run(handlers, stopMargin: .milliseconds(100)).end < 100_000)
        #expect(run(handlers, stopMargin: .seconds(30)) == run(handlers))
    }

    @Test func instantHandlersShareOneThreadOrTwoIfTheyAreLate() {
        let handlers = Array(repeating: Self.instant, count: 20_000)
        #expect(run(handlers).threadCount == 1)
        #expect(run(handlers, stopMargin: .zero).threadCount == 2)
    }

    @Test func slowHandlersThatWouldEndInTimeStillLeaveMostOfTheMarginToTheBodies() {
        let (end, threadCount) = run(Array(repeating: 1_000, count: 120))
        #expect(end < 60_000 && threadCount < 10)
    }

    /// Two CPUs finish the same number of these handlers with any number of threads.
    @Test(arguments: [40, 100, 1_000]) func cpuBoundHandlersGetAtMostOneThreadAtEachCheck(duration: Int) {
        var pace = CancellationPace()
        (pace.threadCount, pace.finished) = (2, (20_000 / duration, .milliseconds(20)))
        for check in 1...60 {
            pace.threadCount += pace.threadsToAdd(
                waitingCount: 10_000, interval: .milliseconds(10), delay: .milliseconds(10) * check)
        }
        #expect(pace.threadCount <= 62)
    }

    @Test func oneBlockedHandlerAddsOneThread() {
        #expect(run([Self.blocked] + Array(repeating: Self.instant, count: 20_000)).threadCount == 2)
    }
}
