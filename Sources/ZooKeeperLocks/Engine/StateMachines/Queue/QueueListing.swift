/// The contenders among a lock's children, from one listing.
///
/// A listing is parsed and sorted once for all contenders that use it. There may be thousands of them, and thousands of
/// names.
struct QueueListing: Sendable, ExpressibleByArrayLiteral {
    /// Sorted by number as if it were unsigned, and by name where numbers are equal. Since the numbers wrap around,
    /// they form a circle. The contenders ahead of another one are in the half of the circle before it.
    let contenders: [ContenderName]
    /// Only long queues have one, since an allocation for each listing would cost more than it saves.
    private let index: ContenderIndex?

    init(_ names: [String]) {
        var contenders: [ContenderName] = []
        contenders.reserveCapacity(names.count)
        for name in names {
            if let contender = ContenderName(name) { contenders.append(contender) }
        }
        if contenders.count > 1 { contenders.sort { Self.place($0) < Self.place($1) } }
        self.contenders = contenders
        index = contenders.count > Self.longestScan ? ContenderIndex() : nil
    }

    /// The length up to which a queue is searched name by name.
    private static let longestScan = 64

    init(arrayLiteral names: String...) {
        self.init(names)
    }

    /// The contenders with the number 0. Permits that are set aside have it, too; see ``PermitReserve``.
    var numberedZero: ArraySlice<ContenderName> { contenders.prefix { $0.sequence.rawValue == 0 } }

    /// Returns the nodes of the contender with this `uuid`, sorted as in ``contenders``. There may be several if a node
    /// was created again because an answer was lost.
    func contenders(of uuid: String) -> [ContenderName] {
        index?.contenders(of: uuid, in: contenders) ?? contenders.filter { $0.belongs(to: uuid) }
    }

    /// The contenders ahead of another one, beginning with the first in the queue.
    struct Ahead: RandomAccessCollection {
        fileprivate var contenders: [ContenderName]
        fileprivate var start = 0
        let count: Int

        var startIndex: Int { 0 }
        var endIndex: Int { count }

        subscript(index: Int) -> ContenderName {
            contenders[(start + index) % contenders.count]
        }
    }

    /// Returns the contenders ahead of `own`; `nil` if `own` is not in the listing.
    func ahead(of own: ContenderName, _ rules: QueueRules = .sound) -> Ahead? {
        guard !rules.ordersByText else { return aheadByText(of: own) }
        let index = index { Self.place($0) < Self.place(own) }
        guard index < contenders.count, contenders[index].string == own.string else { return nil }
        let opposite = UInt32(bitPattern: own.sequence.rawValue) ^ (1 << 31)
        let start = self.index { UInt32(bitPattern: $0.sequence.rawValue) < opposite }
        let count = start <= index ? index - start : contenders.count - start + index
        return Ahead(contenders: contenders, start: start, count: count)
    }

    private func aheadByText(of own: ContenderName) -> Ahead? {
        guard contenders.contains(own) else { return nil }
        let text = { (contender: ContenderName) in contender.string.suffix(10) }
        let ahead = contenders.filter { text($0) < text(own) }.sorted { text($0) < text($1) }
        return Ahead(contenders: ahead, count: ahead.count)
    }

    /// Returns the index of the first contender for which `goesBefore` is false.
    private func index(_ goesBefore: (ContenderName) -> Bool) -> Int {
        var (low, high) = (0, contenders.count)
        while low < high {
            let middle = (low + high) / 2
            if goesBefore(contenders[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    private static func place(_ contender: ContenderName) -> (UInt32, String) {
        (UInt32(bitPattern: contender.sequence.rawValue), contender.string)
    }
}

extension QueueListing: Hashable {
    static func == (lhs: QueueListing, rhs: QueueListing) -> Bool { lhs.contenders == rhs.contenders }

    func hash(into hasher: inout Hasher) { hasher.combine(contenders) }
}
