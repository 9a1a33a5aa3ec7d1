/// This is a struct because, in Swift 6.3.1 release builds, a task group of tuples that contain a `Result` returns nothing or
/// corrupt values.
private struct NumberedResult<Value: Sendable, Failure: Error>: Sendable {
    var number: Int
    var result: Result<Value, Failure>
}

extension Collection where Element: Sendable {
    /// Transforms the elements in child tasks, one batch after another, and returns the values in the elements' order.
    ///
    /// - Throws: The error of the first element that has failed, when the rest of its batch has ended.
    package func concurrentMap<Value: Sendable, Failure>(
        batchSize: Int = .max, _ transform: @escaping @Sendable (Element) async throws(Failure) -> Value
    ) async throws(Failure) -> [Value] {
        var values: [Value] = []
        var rest = self[...]
        while !rest.isEmpty {
            let results = await withTaskGroup(of: NumberedResult<Value, Failure>.self) { group in
                for (number, element) in rest.prefix(batchSize).enumerated() {
                    group.addTask {
                        let result = await Result { () async throws(Failure) in try await transform(element) }
                        return NumberedResult(number: number, result: result)
                    }
                }
                return await group.reduce(into: [NumberedResult<Value, Failure>]()) { $0.append($1) }
            }
            for numbered in results.sorted(by: { $0.number < $1.number }) { values.append(try numbered.result.get()) }
            rest = rest.dropFirst(results.count)
        }
        return values
    }
}
