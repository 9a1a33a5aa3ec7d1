/// Decides how long a candidate pauses before it campaigns again, so that a leader whose work ends immediately does not
/// turn the election into a busy loop.
struct TermBackoff {
    /// A term that lasts less than this counts as short.
    static let shortTerm = Duration.seconds(1)
    static let firstPause = Duration.milliseconds(50)
    static let longestPause = Duration.seconds(5)

    /// The number of consecutive short terms.
    private(set) var shortTerms = 0

    /// Records a term, and returns the pause that follows it.
    mutating func pause(afterTermOf length: Duration) -> Duration {
        shortTerms = length < Self.shortTerm ? shortTerms + 1 : 0
        guard shortTerms > 0 else { return .zero }
        return min(Self.firstPause * (1 << min(shortTerms - 1, 10)), Self.longestPause)
    }

    /// Whether to log a warning for the latest term. This is `true` for the third consecutive short term and every 60th
    /// after that, which is about every five minutes.
    var shouldWarn: Bool { shortTerms % 60 == 3 }
}
