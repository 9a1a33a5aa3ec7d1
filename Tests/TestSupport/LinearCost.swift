import Testing

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// Expects that the cost of `body` grows roughly in proportion to the size of its input, and not with its square.
///
/// This compares the CPU time of the calling thread for `size` and for 1/16 of it. Unlike a time limit, that ratio
/// depends neither on the speed of the machine nor on its load. Prefer to count the work where the code allows it.
package func expectLinearCost(
    upTo size: Int, sourceLocation: SourceLocation = #_sourceLocation, _ body: (_ size: Int) -> Void
) {
    func cost(_ size: Int) -> Duration {
        let start = threadCPUTime()
        body(size)
        return threadCPUTime() - start
    }
    let (small, large) = (cost(size / 16), cost(size))
    // Linear growth gives 16, and quadratic growth 256.
    #expect(large / small < 100, "\(small) for \(size / 16), \(large) for \(size)", sourceLocation: sourceLocation)
}

private func threadCPUTime() -> Duration {
    var time = timespec()
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time)
    return .seconds(time.tv_sec) + .nanoseconds(time.tv_nsec)
}
