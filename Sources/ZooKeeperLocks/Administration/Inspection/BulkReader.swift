import ZooKeeper

/// Reads the data of any number of znodes, at a limited rate and with few requests and bytes in flight.
struct BulkReader {
    private static let maximumRequests: Int = 32
    private static let maximumBytes: Int = 1 << 20
    private static let timePerByte: Duration = .nanoseconds(50)

    let client: ZooKeeperClient

    /// Calls `body` for each element in order, until it returns `false`. Skips deleted and unreadable znodes.
    ///
    /// - Parameter znode: Returns the path to read for an element, and the expected size of its data.
    func read<Element>(
        _ elements: [Element], znode: (Element) -> (path: NodePath, size: Int), body: (Element, [UInt8], Stat) -> Bool
    ) async throws(ZooKeeperError) {
        var rest = elements[...]
        while let largest = rest.prefix(Self.maximumRequests).map({ znode($0).size }).max() {
            // Send as many requests together as the limit on bytes allows if all znodes are that large, but at least one.
            let part = rest.prefix(min(Self.maximumRequests, max(1, Self.maximumBytes / max(1, largest))))
            rest = rest.dropFirst(part.count)
            // Limit the rate of both znodes and bytes, to leave most of the server's time to other clients.
            var earliestNextPart = ContinuousClock.now + LockSearch.timePerZnode * part.count
            let responses = await part.map { znode($0).path }.concurrentMap { [client] path in
                await client.retryingWhileBusy { () async throws(ZooKeeperError) in try await client.get(path) }
            }
            for (element, response) in zip(part, responses) {
                switch response {
                case .success(let (data, stat)):
                    earliestNextPart += Self.timePerByte * data.count
                    guard body(element, data, stat) else { return }
                case .failure(let error): guard error.isMissingOrDenied else { throw error }
                }
            }
            // After a cancellation, the next read fails.
            if !rest.isEmpty { try? await Task.sleep(until: earliestNextPart) }
        }
    }
}

extension ZooKeeperError {
    var isMissingOrDenied: Bool { code == .noNode || code == .notAuthorized }
}

extension ZooKeeperClient {
    /// Repeats a read that the server throttles, so that one such response does not end a long search.
    func retryingWhileBusy<Value>(_ read: () async throws(ZooKeeperError) -> Value) async -> Result<
        Value, ZooKeeperError
    > {
        await Result { () async throws(ZooKeeperError) in
            try await CallPlan(within: configuration.requestTimeout).repeating(while: \.code.isBusy, read)
        }
    }
}
