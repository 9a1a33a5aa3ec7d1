import Testing

extension Trait where Self == TimeLimitTrait {
    /// Ends a test that hangs. The limit includes the time that a test waits for a CPU, so it is far longer than any
    /// test takes on a slow, busy machine.
    static var hangLimit: Self { .timeLimit(.minutes(15)) }
}
