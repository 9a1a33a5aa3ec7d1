/// Stores an optional value in an allocation of its own, which exists only while there is a value.
///
/// Meant for large values that are nearly always absent. Ten thousand contenders may wait in one process, and none of
/// them should reserve space for what hardly ever happens.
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
