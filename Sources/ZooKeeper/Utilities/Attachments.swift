import Locking

/// State that dependent modules keep for an object. There is one value of each type, so users cannot replace each
/// other's values.
package final class Attachments: Sendable {
    private let values = Locked<[any AnyObject & Sendable]>([])

    package init() {}

    /// Returns the value of the given type, and creates it with `make` on first use. `make` runs under a mutex.
    package func value<Value: AnyObject & Sendable>(of type: Value.Type, _ make: () -> Value) -> Value {
        values.withLock { values in
            for case let value as Value in values { return value }
            let value = make()
            values.append(value)
            return value
        }
    }
}
