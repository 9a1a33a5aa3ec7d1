extension Duration {
    /// The duration, capped at 100 years. That is effectively infinite, but can be added to an instant without
    /// overflow.
    package var bounded: Duration { min(self, .unlimited) }

    /// The largest value of ``bounded``.
    static var unlimited: Duration { .seconds(3_155_760_000) }

    /// The duration in whole milliseconds, rounded toward zero and limited to the range of `Int64`.
    package var milliseconds: Int64 { whole(perSecond: 1000) }

    /// The duration in whole nanoseconds, rounded toward zero and limited to the range of `Int64`, which is 292 years.
    package var nanoseconds: Int64 { whole(perSecond: 1_000_000_000) }

    private func whole(perSecond units: Int128) -> Int64 {
        Int64(clamping: attoseconds / (1_000_000_000_000_000_000 / units))
    }
}
