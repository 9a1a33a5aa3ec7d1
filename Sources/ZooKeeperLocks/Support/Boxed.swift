/// Stores an optional value in a separate heap allocation, which exists only while the value is not `nil`.
///
/// Use it for large values that are almost always `nil`. A process can have ten thousand waiting contenders, and they
/// should not each reserve space for a rare case.
@propertyWrapper
enum Boxed<Value: Sendable>: Sendable {
    case absent
    indirect case present(Value)

    init(wrappedValue: Value?) {
        self = wrappedValue.map { .present($0) } ?? .absent
    }

    var wrappedValue: Value? {
        get { if case .present(let value) = self { value } else { nil } }
        set { self = Boxed(wrappedValue: newValue) }
    }
}
