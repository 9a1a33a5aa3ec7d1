import TestSupport
import Testing
import ZooKeeperTestKit

@testable import ZooKeeperLocks

@Suite(.lightweight) struct JobQueueTests {
    /// Jobs are woken, removed and finished at random, and a simple model checks each step that the queue starts.
    @Test(arguments: RandomSeeds.of("JOB_QUEUE", count: TestSelection.size(100, quick: 5)))
    func stepsRespectTheLimitsAndTheOrderAndMissNothing(seed: UInt64) {
        var random = SeededGenerator(seed: seed)
        var queue = JobQueue<Int>(maximumAttempts: 3, seed: seed)
        var busy: [Int: JobQueue<Int>.Step] = [:]
        var needs: [Int: JobNeed] = [:]
        var woken: Set<Int> = []
        var attempts = 0
        for now in Int64(0)..<1500 {
            let id = Int.random(in: 0..<100, using: &random)
            if busy[id] == nil, Int.random(in: 0..<10, using: &random) == 0 {
                queue.remove(id)
                needs[id] = nil
                woken.remove(id)
            } else if Bool.random(using: &random) {
                queue.wake(id)
                woken.insert(id)
            }
            for id in busy.keys.sorted() where Int.random(in: 0..<4, using: &random) == 0 {
                let due = Bool.random(using: &random) ? now - .random(in: 0..<50, using: &random) : nil
                let need = JobNeed(nextCheck: now + .random(in: 0..<200, using: &random), due: due)
                queue.finish(id, with: need)
                busy[id] = nil
                needs[id] = need
            }
            var dueTimes: [Int64] { needs.filter { !woken.contains($0.key) }.compactMap(\.value.due) }
            while let (id, step) = queue.nextStep(at: now) {
                if step == .attempt {
                    attempts += 1
                    #expect(!woken.contains(id) && needs[id]?.due == dueTimes.min(), "JOB_QUEUE_SEED=\(seed)")
                }
                #expect(busy.updateValue(step, forKey: id) == nil)
                needs[id] = nil
                woken.remove(id)
            }
            let running = busy.values.count { $0 == .attempt }
            #expect(running <= 3 && queue.attemptCount == running && queue.busyCount == busy.count)
            #expect(queue.readyCount == dueTimes.count)
            guard busy.count == running else { continue }
            // Without a check in progress, nothing that could start may be left waiting.
            #expect(woken.isSubset(of: busy.keys) && (running == 3 || dueTimes.isEmpty))
            #expect(queue.nextTime() == needs.values.map(\.nextCheck).min())
        }
        #expect(attempts > 100)
    }

    @Test func manyNewJobsDelayNeitherATimerNorItsAttempt() throws {
        var queue = JobQueue<Int>(maximumAttempts: 1, seed: 0)
        queue.wake(0)
        _ = queue.nextStep(at: 0)
        queue.finish(0, with: JobNeed(nextCheck: 5))
        for id in 1...1000 { queue.wake(id) }
        queue.wake(0)
        var steps = Array(AnyIterator { queue.nextStep(at: 5) })
        #expect(steps.first?.id == 0)
        queue.finish(0, with: JobNeed(nextCheck: 10, due: 5))
        for step in steps.dropFirst() { queue.finish(step.id, with: JobNeed(nextCheck: 10)) }
        steps = Array(AnyIterator { queue.nextStep(at: 5) })
        #expect(steps.filter { $0.step == .attempt }.map(\.id) == [0])
    }
}
