/// An asynchronous sequence of a znode's values: the current value first, then the value after each change.
///
/// Each read also sets a one-shot watch for the next change, so no change is missed. Changes that occur faster than you
/// consume them are coalesced into one element.
///
/// The sequence survives lost connections and expired sessions. In a new session, it reads the value again and returns
/// it even if it has not changed.
///
/// When you leave a loop over the sequence, the client removes its watch from the server with one request.
public struct ChangeSequence<Element: Sendable>: AsyncSequence, Sendable {
    fileprivate typealias Read = @Sendable () async throws(ZooKeeperError) -> (Element, Watch)

    private let read: Read

    fileprivate init(_ read: @escaping Read) {
        self.read = read
    }

    /// Returns an iterator that begins with the current value.
    public func makeAsyncIterator() -> Iterator {
        Iterator(read: read)
    }

    /// The iterator of a ``ChangeSequence``.
    public struct Iterator: AsyncIteratorProtocol {
        private var read: Read
        private var cursor = ChangeCursor()

        fileprivate init(read: @escaping Read) {
            self.read = read
        }

        /// Waits for the next value and returns it.
        ///
        /// - Returns: The next value, or `nil` if the calling task is cancelled.
        /// - Throws: A ``ZooKeeperError`` that is not retriable: `closed`, `notAuthorized`, or `noNode` if the sequence
        ///   requires the znode to exist.
        public mutating func next() async throws(ZooKeeperError) -> Element? {
            try await next(isolation: nil)
        }

        /// Waits for the next value like ``next()``, but stays on the caller's actor.
        public mutating func next(
            isolation actor: isolated (any Actor)?
        ) async throws(ZooKeeperError) -> Element? {
            try await cursor.next(&read) { read async throws(ZooKeeperError) in
                let (element, watch) = try await read()
                return (element, [watch])
            }
        }
    }
}

extension ZooKeeperClient {
    /// Returns a sequence of a znode's data and `Stat`, starting with the current values and followed by the values
    /// after each change. An element is `nil` if the znode does not exist.
    public func changes(of path: NodePath) -> ChangeSequence<(data: [UInt8], stat: Stat)?> {
        ChangeSequence { () async throws(ZooKeeperError) in try await self.getIfExistsAndWatch(path) }
    }

    /// Reads a znode, and watches it even if it does not exist.
    package func getIfExistsAndWatch(
        _ path: NodePath
    ) async throws(ZooKeeperError) -> (contents: (data: [UInt8], stat: Stat)?, watch: Watch) {
        while true {
            if let (data, stat, watch) = try await nilIfMissing(await getAndWatch(path)) {
                return ((data, stat), watch)
            }
            // The znode may have been created in the meantime.
            let (stat, watch) = try await existsAndWatch(path)
            if stat == nil { return (nil, watch) }
        }
    }

    /// Returns a sequence of the names of a znode's children, starting with the current list and followed by a new list
    /// whenever a child is created or deleted.
    ///
    /// The sequence throws `noNode` if the znode does not exist or is deleted.
    public func childrenChanges(of path: NodePath) -> ChangeSequence<[String]> {
        ChangeSequence { () async throws(ZooKeeperError) in
            let (names, watch) = try await self.childrenAndWatch(path)
            return (names, watch)
        }
    }
}
