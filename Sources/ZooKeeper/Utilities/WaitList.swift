import _ZooKeeperMutex

/// The tasks that wait for a ``Promise``, until it *opens* the list. Each waiter first reserves a *ticket*, with which its wait can be withdrawn.
@usableFromInline struct WaitList: ~Copyable, Sendable {
    typealias Waiter = UnsafeContinuation<Bool, Never>

    enum Slot {
        /// A cancellation that arrives before the continuation deletes the slot, and so is not lost.
        case reserved
        case waiting(Waiter)

        func resume(returning isOpen: Bool) {
            if case .waiting(let waiter) = self { waiter.resume(returning: isOpen) }
        }
    }

    /// The layout of a mutex depends on its state, and Swift 6.3 crashes if inlined code cannot see that type.
    @usableFromInline struct State {
        var isOpen: Bool = false
        var ticketCount: UInt64 = 0
        /// The slot of ticket 0. Most lists have one waiter, which then needs no dictionary.
        var first: Slot?
        var others: [UInt64: Slot] = [:]

        subscript(ticket: UInt64) -> Slot? {
            get { ticket == 0 ? first : others[ticket] }
            set { if ticket == 0 { first = newValue } else { others[ticket] = newValue } }
        }
    }

    private let state: Locked<State> = Locked(State())

    @usableFromInline init() {}

    @usableFromInline func open() {
        let previous = state.withLock { exchange(&$0, with: State(isOpen: true)) }
        previous.first?.resume(returning: true)
        for slot in previous.others.values { slot.resume(returning: true) }
    }

    /// Returns a ticket for a new waiter, or `nil` if the list is open.
    @usableFromInline func reserve() -> UInt64? {
        state.withLock { state in
            guard !state.isOpen else { return nil }
            defer { state.ticketCount += 1 }
            state[state.ticketCount] = .reserved
            return state.ticketCount
        }
    }

    /// Returns `true` once the list is open, or `false` if the ticket is withdrawn first.
    @usableFromInline func wait(_ ticket: UInt64) async -> Bool {
        await withUnsafeContinuation { waiter in
            let outcome = state.withLock { state -> Bool? in
                guard state[ticket] != nil else { return state.isOpen }
                state[ticket] = .waiting(waiter)
                return nil
            }
            if let outcome { waiter.resume(returning: outcome) }
        }
    }

    @usableFromInline func waitUnlessCancelled(_ ticket: UInt64) async -> Bool {
        await withTaskCancellationHandler {
            await wait(ticket)
        } onCancel: {
            withdraw(ticket)
        }
    }

    func withdraw(_ ticket: UInt64) {
        state.withLock { $0[ticket].take() }?.resume(returning: false)
    }
}
