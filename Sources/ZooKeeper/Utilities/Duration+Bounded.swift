extension Duration {
    /// The duration, capped at 100 years. That is effectively infinite, but can be added to an instant without
    /// overflow.
    package var bounded: Duration { min(self, .unlimited) }

    /// The largest value of ``bounded``.
    static var unlimited: Duration { .seconds(3_155_760_000) }
}
