enum Percentile {
    /// Returns the nearest-rank percentile: the smallest value that is at least as large as `percent` percent of the
    /// values. Returns `nil` if `values` is empty.
    static func of<Value: Comparable>(_ values: [Value], _ percent: Int) -> Value? {
        let sorted = values.sorted()
        // Round up in integer arithmetic to avoid floating-point error.
        let rank = (percent * sorted.count + 99) / 100
        return sorted.isEmpty ? nil : sorted[min(max(rank, 1), sorted.count) - 1]
    }
}
