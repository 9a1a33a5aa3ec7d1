import _ZooKeeperMutex

/// Lets contenders that share a session notify each other of a change to a znode before the servers report it.
///
/// Notifications stay within the session and are not stored. A listener that registers too late learns of the change
/// from the servers instead. The benchmark's workload W6 measures the gain, which is nearly a factor of two.
final class LocalHandoff: Sendable {
    struct ListenerID: Hashable, Sendable {
        let node: String
        fileprivate let number: UInt64
    }

    private struct Listener {
        var number: UInt64
        var handler: @Sendable (String) -> Void
    }

    private struct State {
        /// The most recently registered listener for each znode. A replaced listener learns of the change from the
        /// servers instead.
        var listeners: [String: Listener] = [:]
        var last: UInt64 = 0
    }

    private let state = Locked(State())

    /// Registers `handler` to be called when a change to the znode is announced.
    ///
    /// - Parameters:
    ///   - node: The name of the znode, which is unique to one contender.
    ///   - handler: The closure to call. It receives `node` as its argument.
    func listen(to node: String, handler: @escaping @Sendable (String) -> Void) -> ListenerID {
        state.withLock { state in
            state.last += 1
            state.listeners[node] = Listener(number: state.last, handler: handler)
            return ListenerID(node: node, number: state.last)
        }
    }

    func stopListening(_ id: ListenerID) {
        let listener = state.withLock { state -> Listener? in
            guard state.listeners[id.node]?.number == id.number else { return nil }
            return state.listeners.removeValue(forKey: id.node)
        }
        _ = listener
    }

    /// Removes the znode's listener, and returns a function that calls it; `nil` if there is no listener.
    func takeAnnouncement(of node: String) -> (@Sendable () -> Void)? {
        // Most releases have no listener, and removing a key from an empty dictionary would still hash it.
        let listener = state.withLock { $0.listeners.isEmpty ? nil : $0.listeners.removeValue(forKey: node) }
        guard let listener else { return nil }
        return { listener.handler(node) }
    }
}
