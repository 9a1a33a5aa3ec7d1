/// The names of a lock's children, divided into contenders, witnesses and others.
struct QueueNames: Hashable, Sendable {
    /// The contenders, starting at the head of the queue.
    private(set) var contenders: [ContenderName] = []
    private(set) var witnesses: [String] = []
    /// The witnesses whose contenders are not listed. The server has omitted those, or another client has deleted them.
    let unmatchedWitnesses: [String]
    /// The children that do not belong to the queue; see ``ChildName``.
    private(set) var unrelated: [String] = []

    init(_ names: [String]) {
        contenders.reserveCapacity(names.count)
        for name in names {
            if let contender = ContenderName(name) {
                contenders.append(contender)
            } else if Witness.isWitness(name) {
                witnesses.append(name)
            } else {
                unrelated.append(name)
            }
        }
        unmatchedWitnesses = Witness.unmatched(witnesses, among: contenders)
        if contenders.count > 1 { contenders.sort { $0.precedes($1) } }
    }

    /// The value of ``QueueSnapshot/others``.
    var others: [String] { (unrelated + unmatchedWitnesses).sorted() }
}
