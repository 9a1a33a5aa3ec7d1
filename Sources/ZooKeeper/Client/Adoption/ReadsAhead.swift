/// Reads that are sent directly ahead of a write. Their responses arrive first, so they cost no further round trip.
struct ReadsAhead: Sendable {
    private let requests: [Request]
    /// The results for the write's latest attempt. They arrive even if the call has ended by then.
    private(set) var results: Promise<[RequestResult]> = Promise()
    private(set) var wereSent: Bool = false

    init(_ requests: [Request]) { self.requests = requests }

    mutating func send(in session: Session, deadline: RequestDeadline) {
        if wereSent { results = Promise() }
        wereSent = true
        session.submitAll(requests, deadline: deadline) { [results] in results.resolve($0) }
    }
}
