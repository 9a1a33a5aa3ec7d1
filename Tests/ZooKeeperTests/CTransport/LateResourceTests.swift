#if CTransport || !NIOTransport
import Glibc
import TestSupport
import Testing

@testable import ZooKeeper

/// Tests recovery when a resource is unavailable on first use and becomes available later.
@Suite(.runsInOwnProcess) struct LateResourceTests {
    @Test func loadingLibraryIsRetriedAfterFailure() async {
        await #expect(processExitsWith: .success) {
            let variable = "ZOOKEEPER_C_CLIENT"
            let chosen = getenv(variable).map { String(cString: $0) }
            setenv(variable, "/nowhere/libzookeeper.so", 1)
            await expect(.libraryMissing) { () async throws(ZooKeeperError) in try CClient.opened() }
            unsetenv(variable)
            if let chosen { setenv(variable, chosen, 1) }
            _ = try CClient.opened()
        }
    }

    @Test func timersFireWithoutFreeFileDescriptor() async {
        await #expect(processExitsWith: .success) {
            let resource = __rlimit_resource_t(RLIMIT_NOFILE.rawValue)
            var limit = rlimit()
            getrlimit(resource, &limit)
            let usual = limit.rlim_cur
            limit.rlim_cur = 0
            setrlimit(resource, &limit)
            for _ in 0..<3 { await LateResourceTests.pause(.milliseconds(20)) }
            limit.rlim_cur = usual
            setrlimit(resource, &limit)
            for _ in 0..<3 { await LateResourceTests.pause(.milliseconds(20)) }
            let before = LateResourceTests.cpuTime
            await LateResourceTests.pause(.seconds(1))
            let used = LateResourceTests.cpuTime - before
            #expect(used < .milliseconds(300), "an idle process used \(used) of CPU time in one second")
        }
    }

    private static func pause(_ length: Duration) async {
        let hasFired = Promise<Void>()
        TimerThread.shared.schedule(at: .now + length) { hasFired.resolve(()) }
        await hasFired.value()
    }

    private static var cpuTime: Duration {
        var time = timespec()
        clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &time)
        return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
    }
}
#endif
