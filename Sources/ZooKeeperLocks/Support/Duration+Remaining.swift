extension Duration {
    /// Returns the part of this timeout that remains for a wait that started at `begin`.
    ///
    /// A zero timeout stays zero. Any other timeout leaves at least one millisecond, because zero means "do not wait",
    /// and a caller that intended to wait must not get that behaviour.
    func remaining(since begin: ContinuousClock.Instant) -> Duration {
        self > .zero ? max(.milliseconds(1), self - (.now - begin)) : self
    }
}
