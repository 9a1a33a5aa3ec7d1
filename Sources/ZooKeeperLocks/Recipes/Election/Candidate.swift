/// A recipe's own part in `LeaderElection.run`.
protocol Candidate: Sendable {
    /// Whether the work is shutting down anyway, so that a request to resign sets no time limit for it.
    var isDraining: Bool { get }

    func positionChanged(_ position: QueuePosition)

    /// Returns whether to rejoin the election after a term, which has received `request`.
    func rejoins(after request: RevocationRequest?) -> Bool
}
