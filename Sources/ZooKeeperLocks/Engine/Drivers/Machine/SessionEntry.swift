import ZooKeeper

/// One entry of a contender into the queue. A contender enters once in each session.
///
/// The closures for observers, watches and responses capture only this object, so they need no allocation of their own.
/// This matters when thousands of contenders are waiting. Events from an entry that is no longer current are ignored.
final class SessionEntry<Driver: MachineDriver>: RequestOwner {
    let driver: Driver
    let session: Session
    let services: SessionServices

    init(_ driver: Driver, _ session: Session) {
        self.driver = driver
        self.session = session
        services = session.services
    }

    var hasEnded: Bool { driver.hasExitReason }

    func post(_ event: Driver.Machine.Event) { driver.post(event, of: self) }
}
