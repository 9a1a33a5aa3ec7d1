import TestSupport
import Testing

@testable import ZooKeeper

@Suite struct DurationTests {
    private static let conversions: [(Duration, Int64)] = [
        (.zero, 0),
        (.nanoseconds(999_999), 0),
        (.nanoseconds(-999_999), 0),
        (.milliseconds(1500), 1500),
        (.milliseconds(-1500), -1500),
        (.seconds(Int64.max / 1000), (Int64.max / 1000) * 1000),
        (.seconds(Int64.max / 1000 - 1) + .milliseconds(999), (Int64.max / 1000) * 1000 - 1),
        (.seconds(Int64.max), .max),
        (.seconds(Int64.min), .min),
        (.seconds(Int64.max) * 2, .max),
        (.seconds(Int64.min) * 2, .min),
    ]

    @Test(arguments: conversions)
    func milliseconds(duration: Duration, expected: Int64) {
        #expect(duration.milliseconds == expected)
    }

    /// Timers still fire in order when another timer's deadline is too distant for the kernel to represent.
    @Test(.lightweight, arguments: [Duration.seconds(Int64.max), .seconds(Int64.max) * 2])
    func extremeDeadlinesDoNotBlockOtherTimers(duration: Duration) async {
        let never = TimerThread.shared.schedule(at: .now + duration) { Issue.record("fired") }
        let fired = Promise<Void>()
        TimerThread.shared.schedule(at: .now + .milliseconds(20)) { fired.resolve(()) }
        await fired.value()
        TimerThread.shared.cancel(never)
        let again = Promise<Void>()
        TimerThread.shared.schedule(at: .now + .seconds(Int64.min)) { again.resolve(()) }
        await again.value()
    }
}
