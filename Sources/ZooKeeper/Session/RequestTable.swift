/// The requests of one session that wait for an answer.
///
/// A slot is reserved before the request is made, so that an early cancellation is not lost. The slot is emptied by
/// whichever comes first: the answer, the deadline, a cancellation or the end of the session. So each completion runs
/// exactly once.
struct RequestTable {
    enum Completion {
        case continuation(UnsafeContinuation<RequestResult, Never>)
        case handler(@Sendable (RequestResult) -> Void)

        func callAsFunction(_ result: RequestResult) {
            switch self {
            case .continuation(let continuation): continuation.resume(returning: result)
            case .handler(let handler): handler(result)
            }
        }
    }

    /// The properties of a request. They are kept apart from the completion, so that copying them costs nothing.
    struct Details {
        var start = Uptime.now
        var deadline: Uptime
        var isWrite: Bool
        /// Whether the request was handed to the transport, so that a server may have it.
        var isSent: Bool
        var watch: WatchID?
    }

    struct Entry {
        var completion: Completion
        var details: Details
    }

    fileprivate enum Slot {
        case reserved
        case cancelled
        case waiting(Entry)
        /// Nobody waits for the answer, but it will tell whether the watch is set.
        case abandoned(Details)
    }

    private var slots = SlotArray<Slot>()

    var count: Int { slots.count }

    mutating func reserve() -> RequestID {
        RequestID(key: slots.insert(.reserved))
    }

    /// Returns whether the request may be made. If it was cancelled already, its slot is removed.
    mutating func record(_ id: RequestID, _ entry: Entry) -> Bool {
        guard case .reserved = slots[id.key] else {
            _ = slots.remove(id.key)
            return false
        }
        slots[id.key] = .waiting(entry)
        return true
    }

    /// Adds a request that nobody can cancel.
    mutating func insert(_ entry: Entry) -> RequestID {
        RequestID(key: slots.insert(.waiting(entry)))
    }

    /// Marks the request as sent. Returns whether anybody still waits for the answer.
    mutating func markSent(_ id: RequestID) -> Bool {
        guard case .waiting(var entry) = slots[id.key] else { return false }
        entry.details.isSent = true
        slots[id.key] = .waiting(entry)
        return true
    }

    /// Marks the request as not sent, because the transport did not take it after all. Returns whether anybody still
    /// waits for the answer.
    mutating func unmarkSent(_ id: RequestID) -> Bool {
        guard case .waiting(var entry) = slots[id.key] else { return false }
        entry.details.isSent = false
        slots[id.key] = .waiting(entry)
        return true
    }

    /// Removes a request that nobody waits for and that will get no answer. Returns the watch that it was to set.
    mutating func removeAbandoned(_ id: RequestID) -> WatchID? {
        guard case .abandoned(let details) = slots[id.key] else { return nil }
        _ = slots.remove(id.key)
        return details.watch
    }

    func contains(_ id: RequestID) -> Bool {
        if case .waiting = slots[id.key] { true } else { false }
    }

    /// Removes a request that was answered.
    ///
    /// - Parameter completion: set if anybody still waits for the answer. It is no part of the result, since Swift
    ///   copies a continuation by a table of functions, and this is called for every answer.
    /// - Returns: the details of the request.
    mutating func remove(_ id: RequestID, completion: inout Completion?) -> Details? {
        switch slots.remove(id.key) {
        case .waiting(let entry):
            completion = entry.completion
            return entry.details
        case .abandoned(let details): return details
        case .reserved, .cancelled, nil: return nil
        }
    }

    mutating func cancel(_ id: RequestID) -> Entry? {
        switch slots[id.key] {
        case .waiting(let entry):
            giveUp(id.key, entry)
            return entry
        case .reserved:
            slots[id.key] = .cancelled
            return nil
        case .cancelled, .abandoned, nil:
            return nil
        }
    }

    mutating func removeOverdue(at now: Uptime) -> [Entry] {
        var overdue: [(UInt64, Entry)] = []
        slots.forEach { key, slot in
            if case .waiting(let entry) = slot, entry.details.deadline <= now { overdue.append((key, entry)) }
        }
        for (key, entry) in overdue { giveUp(key, entry) }
        return overdue.map(\.1)
    }

    /// Stops waiting for the answer, but keeps the slot if a watch depends on it.
    private mutating func giveUp(_ key: UInt64, _ entry: Entry) {
        if entry.details.isSent, entry.details.watch != nil {
            slots[key] = .abandoned(entry.details)
        } else {
            _ = slots.remove(key)
        }
    }

    mutating func removeAll() -> [Entry] {
        slots.removeAll { $0.entry != nil }.compactMap(\.entry)
    }

    var earliestDeadline: Uptime? {
        var earliest: Uptime?
        slots.forEach { _, slot in
            guard case .waiting(let entry) = slot else { return }
            earliest = min(earliest ?? entry.details.deadline, entry.details.deadline)
        }
        return earliest
    }
}

extension RequestTable.Slot {
    fileprivate var entry: RequestTable.Entry? {
        if case .waiting(let entry) = self { entry } else { nil }
    }
}

/// The ID of one request of one session.
package struct RequestID: Hashable, Sendable {
    let key: UInt64

    /// An ID that no request has. An answer to it is ignored.
    static let nobody = RequestID(key: 1 << SlotArray<Void>.keyBits - 1)
}
