/// Generates random UUIDs (RFC 9562, version 4) as lowercase strings.
enum RandomUUID {
    /// Returns a UUID from the system's generator, which takes two system calls.
    static func next() -> String {
        var generator = SystemRandomNumberGenerator()
        return text(generator.next(), generator.next())
    }

    /// Derives any number of UUIDs from one random seed, because every acquire needs one.
    ///
    /// Each half comes from a SplitMix64 generator. The UUIDs are as unlikely to collide as random ones, but they are
    /// predictable. That is harmless for the names of znodes, which are not secret.
    struct Series: Sendable {
        private var firstState: UInt64 = .random(in: 0 ... .max)
        private var lastState: UInt64 = .random(in: 0 ... .max)

        mutating func next() -> String { text(Self.advance(&firstState), Self.advance(&lastState)) }

        private static func advance(_ state: inout UInt64) -> UInt64 {
            state &+= 0x9e37_79b9_7f4a_7c15
            var value = (state ^ state >> 30) &* 0xbf58_476d_1ce4_e5b9
            value = (value ^ value >> 27) &* 0x94d0_49bb_1331_11eb
            return value ^ value >> 31
        }
    }

    /// Returns another UUID in the same format, by incrementing the last twelve digits. State machines use this because
    /// they have no source of randomness.
    static func successor(of uuid: String) -> String {
        let next = (UInt64(uuid.suffix(12), radix: 16) ?? 0) + 1
        return String(uuid.dropLast(12)) + String(next | 1 << 48, radix: 16).dropFirst()
    }

    /// Formats the two 64-bit halves as a UUID, overwriting the version and variant bits.
    static func text(_ first: UInt64, _ last: UInt64) -> String {
        let first = first & ~0xf000 | 0x4000
        let last = last & ~(0b11 << 62) | 0b10 << 62
        return String(unsafeUninitializedCapacity: 36) { buffer in
            func write(_ value: UInt64, to digits: Range<Int>) {
                var rest = value
                for index in digits.reversed() {
                    let digit = UInt8(rest & 0xf)
                    buffer[index] = digit &+ (digit < 10 ? UInt8(ascii: "0") : UInt8(ascii: "a") - 10)
                    rest >>= 4
                }
            }
            buffer.initialize(repeating: UInt8(ascii: "-"))
            write(first >> 32, to: 0..<8)
            write(first >> 16, to: 9..<13)
            write(first, to: 14..<18)
            write(last >> 48, to: 19..<23)
            write(last, to: 24..<36)
            return 36
        }
    }
}
