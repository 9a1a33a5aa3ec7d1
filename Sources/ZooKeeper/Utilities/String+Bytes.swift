#if canImport(Glibc)
import Glibc
#else
import Darwin
#endif

/// Bytewise comparison and hashing. Swift compares strings by Unicode canonical equivalence, whereas ZooKeeper
/// distinguishes znode names by their bytes.
extension String {
    func hasSameBytes(as other: String) -> Bool {
        withBytes { left in
            other.withBytes { right in
                guard left.count == right.count else { return false }
                guard let first = left.baseAddress, let second = right.baseAddress else { return true }
                return memcmp(first, second, left.count) == 0
            }
        }
    }

    func hashBytes(into hasher: inout Hasher) {
        withBytes { hasher.combine(bytes: UnsafeRawBufferPointer($0)) }
    }

    /// Calls `body` with the string's UTF-8 bytes, in place if possible. `withUTF8` is mutating, so it would require a
    /// copy of the string.
    @inlinable package func withBytes<Value>(_ body: (UnsafeBufferPointer<UInt8>) -> Value) -> Value {
        utf8.withContiguousStorageIfAvailable(body) ?? Array(utf8).withUnsafeBufferPointer(body)
    }
}
