import Testing

@testable import ZooKeeperLocks

struct UtilitiesTests {
    /// The bag behaves the same whether its elements are stored inline (the first three) or in the overflow array.
    @Test(arguments: 0...7) func inlineBagStoresAnyNumberOfElements(count: Int) {
        var bag = InlineBag<Int>()
        for number in 0..<count { bag.add(number) }
        #expect(elements(bag) == Array(0..<count))
        #expect(bag.first { $0 == count - 1 } == (count > 0 ? count - 1 : nil))
        #expect(bag.first { $0 == count } == nil)
    }

    @Test func inlineBagAcceptsNewElementsAfterRemovals() {
        var bag = InlineBag<Int>()
        for number in 0..<6 { bag.add(number) }
        bag.removeAll { $0.isMultiple(of: 2) }
        #expect(elements(bag) == [1, 3, 5])
        bag.add(7)
        bag.add(1)
        #expect(elements(bag) == [1, 1, 3, 5, 7])
        bag.removeAll { $0 == 1 }
        #expect(elements(bag) == [3, 5, 7])
        bag.removeAll { _ in true }
        #expect(elements(bag).isEmpty)
    }

    @Test func boxedValueBehavesAsAnOptionalAndOccupiesOneWord() {
        struct Holder {
            @Boxed var text: (String, String, String)? = nil
        }
        var holder = Holder()
        #expect(MemoryLayout<Holder>.size == MemoryLayout<Int>.size)
        #expect(holder.text == nil)
        holder.text = ("a", "b", "c")
        let copy = holder
        holder.text = nil
        #expect(holder.text == nil)
        #expect(copy.text?.2 == "c")
    }

    private func elements(_ bag: InlineBag<Int>) -> [Int] {
        var elements: [Int] = []
        bag.forEach { elements.append($0) }
        return elements.sorted()
    }
}
