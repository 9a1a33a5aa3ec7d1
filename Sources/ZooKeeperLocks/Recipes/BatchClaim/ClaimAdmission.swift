import ZooKeeper

/// Keeps a claim in the client until its session has room for the requests and znodes of some items.
///
/// The reservation lasts only for the call. Each item is counted separately from its claim until its release.
final class ClaimAdmission: AdmissionWaiter {
    typealias Outcome = Result<Void, RequestFailure>

    /// A claim limits its own requests in flight. With a larger weight, one long claim would stop all other entries.
    private static let maximumWeight = 32
    private static let markerLength = 36

    private let isForHolder: Bool
    private let outcome = Promise<Outcome>()
    /// Set unless no items were requested.
    let reservation = Promise<Reservation>()

    init(_ recipe: BatchClaim, _ items: [String], count: Int, in session: Session, timeout: AdmissionDemand.Timeout) {
        let bodies = RunningBody.enclosing
        isForHolder = ShutdownExemption(for: [recipe.path], on: recipe.client, in: bodies).fromClient
        let (total, longest) = items.reduce((0, 0)) { ($0.0 + $1.utf8.count, max($0.1, $1.utf8.count)) }
        let parents =
            session.ephemeralSize(of: ClaimPaths.claims(recipe.path))
            + session.ephemeralSize(of: ClaimPaths.records(recipe.path))
        // The item's name appears in both paths, which also contain three more slashes.
        let bytes = count * (parents + 3 + Self.markerLength) + 2 * min(total, count * longest)
        guard count > 0 else {
            outcome.resolve(.success(()))
            return
        }
        let demand = AdmissionDemand(
            kind: .claim, path: recipe.path, bytes: bytes, weight: min(count, Self.maximumWeight), timeout: timeout,
            caller: Nesting(of: recipe.client, in: bodies).caller(requesting: []))
        let admission = session.services.admission
        let (reserved, event) = admission.request(demand, for: self, in: session)
        reservation.resolve(reserved)
        admission.start(event, for: self, in: session)
    }

    func admissionChanged(_ event: AdmissionDriver.Event, in session: Session) {
        switch event {
        case .rejected(let failure): outcome.resolve(.failure(failure))
        // In a session that has ended, the first request reports the reason.
        case .admitted, .sessionEnded: outcome.resolve(.success(()))
        case .shuttingDown(let stage): if stage == .closing || !isForHolder { outcome.resolve(.failure(.shuttingDown)) }
        }
    }

    func wait(until deadline: ContinuousClock.Instant) async -> Outcome {
        if let outcome = outcome.current { return outcome }
        let timer = TimerThread.shared.schedule(at: deadline) { [self] in
            if case .noRoom(let failure)? = reservation.current?.delay {
                outcome.resolve(.failure(failure))
            } else {
                outcome.resolve(.failure(RequestFailure(.requestTimedOut)))
            }
        }
        defer { TimerThread.shared.cancel(timer) }
        return await outcome.valueUnlessCancelled() ?? .failure(RequestFailure(.cancelled))
    }

    /// Must be called when the claim has ended. The admission queue remembers a batch until its release, because it
    /// limits what the calls that have passed a larger one may hold.
    func end(with batch: ClaimedBatch?) {
        guard let reservation = reservation.current else { return }
        guard let batch else { return reservation.end() }
        reservation.advance(to: .counted)
        batch.onRelease { reservation.end() }
    }
}
