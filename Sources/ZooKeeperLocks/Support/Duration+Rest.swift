extension Duration {
    /// Returns what is left of this timeout for a wait that began at `begin`.
    ///
    /// A timeout of zero stays zero. Of any other, at least a millisecond is left, since a caller that came to wait
    /// must not end up with a timeout of zero, which means not to wait.
    func rest(since begin: ContinuousClock.Instant) -> Duration {
        self > .zero ? max(.milliseconds(1), self - (.now - begin)) : self
    }
}
