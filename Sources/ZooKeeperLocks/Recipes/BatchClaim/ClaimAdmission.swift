import ZooKeeper
import _ZooKeeperMutex

/// Keeps a claim in the client until its session has room for the requests and znodes of some items.
///
/// The reservation lasts only for the call. Each item is counted separately from its claim until its release.
final class ClaimAdmission: AdmissionWaiter {
    typealias Outcome = Result<Void, RequestFailure>

    /// A claim limits its own requests in flight. With a larger weight, one long claim would stop all other entries.
    private static let maximumWeight = 32
    /// A claim waits for the room of at most this many items, and takes more only if they fit.
    private static let maximumReservedItems: Int = 64
    private static let receiptLength = 36

    private let isForHolder: Bool
    let wait = PlainWait<Outcome>()
    /// Set unless no items were requested.
    let reservation = Promise<Reservation>()

    /// Requests room for the first few of `count` items within the session's limit on the total size of its ephemeral
    /// paths, and starts to wait for it.
    ///
    /// Each item needs two ephemeral znodes: its claim, and a receipt whose name is a UUID; see ``ClaimPaths``.
    init(_ recipe: BatchClaim, _ items: [ItemName], count: Int, in session: Session, timeout: AdmissionDemand.Timeout) {
        let bodies = RunningBody.enclosing
        isForHolder = ShutdownExemption(for: [recipe.path], on: recipe.client, in: bodies).fromClient
        var totalNameLength = 0
        var longestNameLength = 0
        for item in items {
            totalNameLength += item.node.utf8.count
            longestNameLength = max(longestNameLength, item.node.utf8.count)
        }
        // Items whose names must be escaped are stored under other parents, which have the longer paths.
        let form: ItemName.Form = items.contains { $0.form == .escaped } ? .escaped : .plain
        let parents =
            session.ephemeralSize(of: form.claims(recipe.path))
            + session.ephemeralSize(of: form.records(recipe.path))
        // An item's name appears in the paths of both its claim and its receipt, which also contain three more slashes.
        let bytesWithoutName = parents + 3 + Self.receiptLength
        guard count > 0 else {
            wait.finish(.success(()))
            return
        }
        let admission = session.services.admission
        let caller = Nesting(of: recipe.client, in: bodies).caller(requesting: [])
        let share = admission.state.withLock(\.queue.shareOfClaims) - caller.heldBytes
        let count = max(1, min(count, Self.maximumReservedItems, share / (bytesWithoutName + 2 * longestNameLength)))
        let bytes = count * bytesWithoutName + 2 * min(totalNameLength, count * longestNameLength)
        let shareOfEntriesInFlight = min(count, Self.maximumWeight)
        let demand = AdmissionDemand(
            kind: .claim, path: recipe.path, bytes: bytes, weight: shareOfEntriesInFlight, timeout: timeout,
            caller: caller)
        let (reserved, start) = admission.request(demand, for: self, in: session)
        reservation.resolve(reserved)
        admission.start(start, for: self, in: session)
        wait.start(until: timeout.end) { [wait] reason in
            // If a lack of room caused the timeout, report that cause.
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
