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
    let wait = PlainWait<Outcome>()
    /// Set unless no items were requested.
    let reservation = Promise<Reservation>()

    init(_ recipe: BatchClaim, _ items: [ItemName], count: Int, in session: Session, timeout: AdmissionDemand.Timeout) {
        let bodies = RunningBody.enclosing
        isForHolder = ShutdownExemption(for: [recipe.path], on: recipe.client, in: bodies).fromClient
        let (total, longest) = items.reduce((0, 0)) { ($0.0 + $1.node.utf8.count, max($0.1, $1.node.utf8.count)) }
        let form: ItemName.Form = items.contains { $0.form == .escaped } ? .escaped : .plain
        let parents =
            session.ephemeralSize(of: form.claims(recipe.path))
            + session.ephemeralSize(of: form.records(recipe.path))
        // The item's name appears in both paths, which also contain three more slashes.
        let bytes = count * (parents + 3 + Self.markerLength) + 2 * min(total, count * longest)
        guard count > 0 else {
            wait.finish(.success(()))
            return
        }
        let demand = AdmissionDemand(
            kind: .claim, path: recipe.path, bytes: bytes, weight: min(count, Self.maximumWeight), timeout: timeout,
            caller: Nesting(of: recipe.client, in: bodies).caller(requesting: []))
        let admission = session.services.admission
        let (reserved, start) = admission.request(demand, for: self, in: session)
        reservation.resolve(reserved)
        admission.start(start, for: self, in: session)
        wait.start(until: timeout.end) { [wait] reason in
            if reason == .timedOut, case .noRoom(let failure) = reserved.delay { return wait.finish(.failure(failure)) }
            wait.finish(.failure(RequestFailure(reason == .timedOut ? .requestTimedOut : .cancelled)))
        }
    }

    func admissionChanged(_ event: AdmissionDriver.Event, in session: Session) {
        switch event {
        case .rejected(let failure): wait.finish(.failure(failure))
        // In a session that has ended, the first request reports the reason.
        case .admitted, .sessionEnded: wait.finish(.success(()))
        case .shuttingDown(let stage): if stage == .closing || !isForHolder { wait.finish(.failure(.shuttingDown)) }
        }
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
