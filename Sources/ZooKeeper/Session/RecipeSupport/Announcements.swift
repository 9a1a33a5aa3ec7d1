import Locking

/// Announcements of changes to znodes among the users of one session, which arrive before the servers report the
/// changes.
///
/// Announcements stay within the session and are not stored. A listener that registers after an announcement learns of
/// the change from the servers.
package final class Announcements: Sendable {
    package struct ListenerID: Hashable, Sendable {
        package let node: String
        fileprivate let number: UInt64
    }

    private struct Listener {
        var number: UInt64
        var handler: @Sendable (String) -> Void
    }

    private struct State {
        /// The latest listener for each znode. A listener that was replaced learns of the change from the servers.
        var listeners: [String: Listener] = [:]
        var last: UInt64 = 0
    }

    private let state = Locked(State())

    /// Calls `handler` when the znode is announced.
    ///
    /// - Parameters:
    ///   - node: the name of the znode, which is unique to one contender.
    ///   - handler: receives `node`.
    package func listen(to node: String, handler: @escaping @Sendable (String) -> Void) -> ListenerID {
        state.withLock { state in
            state.last += 1
            state.listeners[node] = Listener(number: state.last, handler: handler)
            return ListenerID(node: node, number: state.last)
        }
    }

    package func stopListening(_ id: ListenerID) {
        let listener = state.withLock { state -> Listener? in
            guard state.listeners[id.node]?.number == id.number else { return nil }
            return state.listeners.removeValue(forKey: id.node)
        }
        _ = listener
    }

    /// Calls the listener for this znode, if there is one, on this thread, and removes it.
    package func announce(_ node: String) {
        let listener = state.withLock { $0.listeners.removeValue(forKey: node) }
        listener?.handler(node)
    }
}
