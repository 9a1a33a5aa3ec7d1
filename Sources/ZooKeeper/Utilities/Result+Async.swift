extension Result {
    /// Captures the outcome of `body`, so that its error keeps its type on the way through a task.
    package init(awaiting body: () async throws(Failure) -> Success) async {
        do { self = .success(try await body()) } catch { self = .failure(error) }
    }
}
