#if canImport(Glibc)
import Glibc

/// The time since the machine started, including any time for which it was suspended.
enum BootClock {
    static var nanoseconds: Int64 {
        var time = timespec()
        clock_gettime(CLOCK_BOOTTIME, &time)
        return Int64(time.tv_sec) * 1_000_000_000 + Int64(time.tv_nsec)
    }
}
#endif
