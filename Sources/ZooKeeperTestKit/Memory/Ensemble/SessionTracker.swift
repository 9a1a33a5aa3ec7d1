/// The leader's session table, which records when each session expires and which member it last connected to. Times are
/// in milliseconds.
package struct SessionTracker: Hashable, Sendable {
    package struct Entry: Hashable, Sendable {
        package var timeout: Int64
        package var expiresAt: Int64
        /// The member from which writes for this session are accepted, or `nil` until a member claims the session.
        package var owner: MemberID?
        /// Whether the session is being closed, in which case it can no longer be extended.
        package var isClosing = false
    }

    package private(set) var entries: [Int64: Entry] = [:]
    private let tick: Int64

    init(tick: Int64) {
        self.tick = tick
    }

    /// Returns a session's expiry time, rounded up to the next tick boundary. A session therefore never expires early,
    /// but can expire up to one tick late.
    private func expiry(_ now: Int64, _ timeout: Int64) -> Int64 {
        ((now + timeout) / tick + 1) * tick
    }

    mutating func track(_ session: Int64, timeout: Int64, owner: MemberID?, at now: Int64) {
        guard entries[session] == nil else { return }
        entries[session] = Entry(timeout: timeout, expiresAt: expiry(now, timeout), owner: owner)
    }

    /// Extends a session. Returns whether it exists and is not being closed.
    @discardableResult
    mutating func touch(_ session: Int64, at now: Int64) -> Bool {
        guard let entry = entries[session], !entry.isClosing else { return false }
        let expiresAt = max(entry.expiresAt, expiry(now, entry.timeout))
        entries[session]?.expiresAt = expiresAt
        return true
    }

    mutating func setOwner(_ owner: MemberID, of session: Int64) {
        entries[session]?.owner = owner
    }

    mutating func markClosing(_ session: Int64) {
        entries[session]?.isClosing = true
    }

    mutating func remove(_ session: Int64) {
        entries[session] = nil
    }

    func isOpen(_ session: Int64) -> Bool {
        entries[session].map { !$0.isClosing } ?? false
    }

    func overdue(at now: Int64) -> [Int64] {
        entries.filter { !$0.value.isClosing && $0.value.expiresAt <= now }.keys.sorted()
    }

    var nextExpiry: Int64? {
        entries.values.lazy.filter { !$0.isClosing }.map(\.expiresAt).min()
    }
}
