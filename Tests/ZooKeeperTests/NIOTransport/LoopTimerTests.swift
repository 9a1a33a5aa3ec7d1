#if NIOTransport
import NIOCore
import Testing

@testable import ZooKeeper

@Suite struct LoopTimerTests {
    /// A stale check of a connection attempt would otherwise close the connection that the attempt has established.
    @Test func bodyThatIsReplacedWhenItIsAlreadyDueDoesNotRun() async throws {
        let (loop, first) = (try NIOEventLoop.shared(), Promise<String>())
        loop.execute {
            let timer = LoopTimer(on: loop)
            timer.set(after: .zero) { first.resolve("stale") }
            // The loop takes this task and the timer's from its queue together, and runs this one first.
            loop.assumeIsolated().execute { timer.set(after: .zero) { first.resolve("replacement") } }
        }
        #expect(await first.value() == "replacement")
    }
}
#endif
