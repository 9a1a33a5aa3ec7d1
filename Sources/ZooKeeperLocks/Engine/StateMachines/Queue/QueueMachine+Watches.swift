extension QueueMachine {
    enum WatchProgress: Hashable, Sendable {
        case asked
        case set
        /// The watch is not allowed, or not possible.
        case refused
    }

    /// The watches of one connection and their progress, by the names of the nodes.
    ///
    /// A contender has three at a time: on its predecessor, on its own node and on the forerunner. A dictionary would
    /// be several times as large, and would need an allocation for each acquire.
    struct Watches: Sendable {
        private var known = InlineBag<(name: String, progress: WatchProgress)>()

        subscript(name: String) -> WatchProgress? {
            get { known.first { $0.name == name }?.progress }
            set {
                known.removeAll { $0.name == name }
                if let newValue { known.add((name, newValue)) }
            }
        }

        /// Keeps only the watches whose names satisfy `condition`.
        mutating func keep(where condition: (String) -> Bool) {
            known.removeAll { !condition($0.name) }
        }

        func forEach(_ body: (_ name: String, _ progress: WatchProgress) -> Void) {
            known.forEach { body($0.name, $0.progress) }
        }
    }
}
