/// A 64-bit hash of a state. Each value is mixed in with the finalizer of MurmurHash3 (Austin Appleby).
///
/// Swift's `Hasher` is unsuitable because its seed differs in each process.
struct Fingerprint {
    private(set) var value: UInt64 = 0x9E37_79B9_7F4A_7C15

    /// The client from whose perspective the state is hashed, or `nil` for the global state.
    var viewer: Int?
    /// The position of each client in the canonical order.
    var ranks: [Int] = []

    /// An empty fingerprint with the same `viewer` and `ranks`.
    var fresh: Fingerprint {
        var fresh = Fingerprint()
        fresh.viewer = viewer
        fresh.ranks = ranks
        return fresh
    }

    mutating func add(_ number: UInt64) {
        var mixed = value ^ number &* 0xFF51_AFD7_ED55_8CCD
        mixed = (mixed ^ (mixed >> 33)) &* 0xC4CE_B9FE_1A85_EC53
        value = mixed ^ (mixed >> 29)
    }

    mutating func add(_ number: Int) { add(UInt64(truncatingIfNeeded: number)) }
    mutating func add(_ flag: Bool) { add(flag ? 1 : 2 as UInt64) }
}
