import Locking

/// State that dependent modules keep for an object. There is one value of each type, so users cannot replace each
/// other's values.
package final class Attachments: Sendable {
    private let values = Locked<[any AnyObject & Sendable]>([])

    package init() {}

    /// Returns the value of the given type, and creates it with `make` on first use. `make` runs under a mutex.
    package func value<Value: AnyObject & Sendable>(of type: Value.Type, _ make: () -> Value) -> Value {
        values.withLock { values in
            // Comparing the classes is much cheaper than a dynamic cast, and this runs for every acquire.
            for value in values where Swift.type(of: value) == type { return unsafeDowncast(value, to: type) }
            let value = make()
            values.append(value)
            return value
        }
    }
}
