#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#else
import Darwin
#endif

/// The seeds for a randomized test. By default they are 1 through `count`. The environment variable `NAME_SEEDS`
/// overrides the count, and `NAME_SEED` selects a single seed.
enum RandomSeeds {
    static func of(_ name: String, count: Int) -> [UInt64] {
        if let seed = number("\(name)_SEED") { return [UInt64(seed)] }
        return (1...UInt64(number("\(name)_SEEDS") ?? count)).map { $0 }
    }

    private static func number(_ name: String) -> Int? {
        getenv(name).flatMap { Int(String(cString: $0)) }.flatMap { $0 > 0 ? $0 : nil }
    }
}
