/// A collection that reuses storage slots but not keys, so looking up the key of a removed value returns `nil`.
///
/// A key fits in 48 bits: 24 for the slot index and 24 for the slot's generation, which counts its previous uses. Keys
/// serve as the context values that the C client passes to callbacks, which makes a late or duplicate callback
/// harmless.
///
/// The members are inlinable so that other modules can specialize them.
@usableFromInline package struct SlotArray<Value> {
    @usableFromInline struct Slot {
        // The value comes first because the generation often fits in the padding at the end of the value.
        @usableFromInline var value: Value?
        @usableFromInline var generation: UInt32 = 0

        @inlinable init() {}
    }

    static var keyBits: Int { 48 }
    @inlinable static var indexBits: UInt64 { 24 }
    @inlinable static var mask: UInt32 { 0xFF_FFFF }

    @usableFromInline var slots: [Slot] = []
    @usableFromInline var free: [UInt32] = []

    @inlinable package init() {}

    @inlinable package var count: Int { slots.count - free.count }

    @inlinable package mutating func insert(_ value: consuming Value) -> UInt64 {
        let index: UInt32
        if let reused = free.popLast() {
            index = reused
        } else {
            index = UInt32(slots.count)
            slots.append(Slot())
        }
        slots[Int(index)].value = consume value
        return UInt64(slots[Int(index)].generation) << Self.indexBits | UInt64(index)
    }

    /// Removes and returns the value, if the key is still valid.
    @inlinable package mutating func remove(_ key: UInt64) -> Value? {
        guard let index = index(of: key), slots[index].value != nil else { return nil }
        release(index)
        return slots[index].value.take()
    }

    @inlinable package subscript(key: UInt64) -> Value? {
        get {
            guard let index = index(of: key) else { return nil }
            return slots[index].value
        }
        set {
            guard let index = index(of: key), let newValue else { return }
            slots[index].value = newValue
        }
    }

    /// Changes the value in place, if the key is still valid.
    @inlinable package mutating func change(_ key: UInt64, _ body: (inout Value) -> Void) {
        // Unwrapping in place avoids a copy of the value, and copy-on-write of its arrays and dictionaries.
        guard let index = index(of: key) else { return }
        // swift-format-ignore: NeverForceUnwrap
        if slots[index].value != nil { body(&slots[index].value!) }
    }

    /// Removes and returns all values that meet `condition`.
    @inlinable package mutating func removeAll(where condition: (Value) -> Bool = { _ in true }) -> [Value] {
        var removed: [Value] = []
        for index in slots.indices where slots[index].value.map(condition) ?? false {
            if let value = slots[index].value.take() { removed.append(value) }
            release(index)
        }
        return removed
    }

    @inlinable package mutating func update(_ body: (inout Value) -> Void) {
        // swift-format-ignore: NeverForceUnwrap
        for index in slots.indices where slots[index].value != nil { body(&slots[index].value!) }
    }

    @inlinable package func forEach(_ body: (_ key: UInt64, Value) -> Void) {
        for (index, slot) in slots.enumerated() {
            if let value = slot.value { body(UInt64(slot.generation) << Self.indexBits | UInt64(index), value) }
        }
    }

    @inlinable static func slot(of key: UInt64) -> Int { Int(key & UInt64(mask)) }

    @inlinable func index(of key: UInt64) -> Int? {
        let index = Self.slot(of: key)
        // A free slot's generation differs from that of every key issued for it.
        guard index < slots.count, UInt64(slots[index].generation) == key >> Self.indexBits else { return nil }
        return index
    }

    /// Frees a slot whose value has been removed.
    @inlinable mutating func release(_ index: Int) {
        slots[index].generation = (slots[index].generation &+ 1) & Self.mask
        free.append(UInt32(index))
    }
}
