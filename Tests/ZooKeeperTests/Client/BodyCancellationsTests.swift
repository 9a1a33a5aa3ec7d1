import Foundation
import TestSupport
import Testing

@testable import ZooKeeper

@Suite(.lightweight) struct BodyCancellationsTests {
    /// Returns tasks that have all installed `handler` as their cancellation handler.
    private func startTasks(_ count: Int, handler: @escaping @Sendable () -> Void) async -> [Task<Void, any Error>] {
        let (started, ready) = (Counter(), Promise<Void>())
        let tasks = (0..<count).map { _ in
            Task {
                try await withTaskCancellationHandler {
                    if started.add() == count { ready.resolve(()) }
                    try await Task.sleep(for: .seconds(600))
                } onCancel: {
                    handler()
                }
            }
        }
        await ready.value()
        return tasks
    }

    private func cancel(_ tasks: [Task<Void, any Error>], with cancellations: BodyCancellations) {
        for task in tasks {
            cancellations.announce()
            cancellations.deliver(to: task)
        }
    }

    @Test func simultaneousCancellationsShareOneThread() async {
        let (threads, allQueued) = (Recorder<Int>(), Latch())
        let tasks = await startTasks(200) { if threads.append(pthread_self().hashValue) == 1 { allQueued.wait() } }
        let cancellations = BodyCancellations(checkInterval: .seconds(600))
        cancel(tasks, with: cancellations)
        allQueued.open()
        await cancellations.waitUntilDelivered()
        #expect(threads.all.count == 200)
        #expect(Set(threads.all).count == 1)
    }

    #if canImport(Glibc)
    /// The first job waits for half of the stop margin, in case the shortage is brief. The rest is needed to stop.
    @Test(.runsInOwnProcess, .enabled(if: !Sanitizer.isOn, "a sanitizer needs threads of its own"))
    func jobBehindABlockedSpareThreadDoesNotWaitForThreadsAgain() async {
        await #expect(processExitsWith: .success) {
            try #require(TimerThread.startIfPossible() && SpareThreads.startIfPossible())
            try ThreadLimit.impose()
            let shortWait = (0..<20).lazy.map { _ in
                let (cancellations, hasBegun, mayEnd) = (BodyCancellations(), Latch(), Latch())
                cancellations.deliver {
                    hasBegun.open()
                    mayEnd.wait()
                }
                hasBegun.wait()
                defer { mayEnd.open() }
                let start = Uptime.now
                cancellations.deliver { hasBegun.open() }
                hasBegun.wait()
                return Uptime.now - start
            }.contains { $0 < CancellationPace.longestMargin / 2 }
            try ThreadLimit.lift()
            #expect(shortWait)
        }
    }
    #endif

    /// Each reading is a system call, and two of them take as long as an ordinary cancellation.
    @Test func cpuTimeIsReadAtMostOnceAMillisecond() async {
        let (readings, allQueued) = (Counter(), Latch())
        let cancellations = BodyCancellations(checkInterval: .seconds(600)) { .microseconds(readings.add()) }
        let start = Uptime.now
        cancellations.deliver { allQueued.wait() }
        for _ in 0..<10_000 { cancellations.deliver {} }
        allQueued.open()
        await cancellations.waitUntilDelivered()
        #expect(.milliseconds(readings.value - 1) <= Uptime.now - start)
    }

    /// A blocked handler also blocks the pool thread of its task, so the handlers must not depend on a task to resume.
    @Test func blockedHandlersDoNotPreventOtherCancellations() async {
        let (entered, seenOnReturn, allEntered) = (Counter(), Recorder<Int>(), Latch())
        let tasks = await startTasks(40) {
            if entered.add() < 40 { allEntered.wait(atMost: .seconds(10)) }
            seenOnReturn.append(entered.value)
            allEntered.open()
        }
        let cancellations = BodyCancellations()
        cancel(tasks, with: cancellations)
        await cancellations.waitUntilDelivered()
        #expect(seenOnReturn.all == Array(repeating: 40, count: 40))
    }
}
