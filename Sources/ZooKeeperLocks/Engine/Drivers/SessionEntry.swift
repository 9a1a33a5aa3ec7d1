import ZooKeeper

/// One entry into the queue. A contender enters once in each session.
///
/// Observers, watches and answers refer to this object and to nothing else. Their closures then need no memory of their
/// own, which matters when thousands of contenders wait. Events of an entry that is over are ignored.
final class SessionEntry<Driver: MachineDriver>: Sendable {
    let driver: Driver
    let session: Session

    init(_ driver: Driver, _ session: Session) {
        (self.driver, self.session) = (driver, session)
    }

    func post(_ event: Driver.Machine.Event) { driver.post(event, of: self) }
}
