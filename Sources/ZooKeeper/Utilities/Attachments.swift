import _ZooKeeperMutex

/// State that dependent modules keep for an object. There is one value of each type, so users cannot replace each
/// other's values.
package final class Attachments: Sendable {
    private let values = Locked<[any AnyObject & Sendable]>([])

    package init() {}

    /// Returns the value of the given type, and creates it with `make` on first use. `make` runs under a mutex.
    package func value<Value: AnyObject & Sendable>(of type: Value.Type, _ make: () -> Value) -> Value {
        unsafeDowncast(object(of: type, make), to: type)
    }

    /// This method is not generic, so that the compiler can specialize the mutex. It runs for every acquire.
    @inline(never) private func object(of type: AnyClass, _ make: () -> any AnyObject & Sendable) -> AnyObject {
        values.withLock { values -> any AnyObject & Sendable in
            // Comparing the classes is much cheaper than a dynamic cast.
            for value in values where Swift.type(of: value as AnyObject) == type { return value }
            let value = make()
            values.append(value)
            return value
        }
    }
}
