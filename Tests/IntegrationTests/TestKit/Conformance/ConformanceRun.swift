import Synchronization
import TestSupport
import ZooKeeper

/// Executes steps against one ensemble and records what each client observes, in order.
actor ConformanceRun {
    /// A response or watch event that a client observed.
    enum ClientObservation: Sendable {
        case response(step: Int, RequestResult)
        /// `watch` is the sequence number of the request that set the watch.
        case event(watch: Int, WatchEvent)
        case watchEnded(watch: Int, ZooKeeperError.Code)

        /// Treats an event that arrived just before the session expired the same as one that was too late to arrive.
        var normalizedForExpiry: ClientObservation {
            if case .event(let watch, _) = self { .watchEnded(watch: watch, .sessionExpired) } else { self }
        }
    }

    private let connect: @Sendable () async throws -> ZooKeeperClient
    private let expire: @Sendable (ZooKeeperClient) async throws -> Void
    private var clients: [ZooKeeperClient] = []
    /// One list per client, because there is no common order between the observations of different clients.
    private var observations: [Recorder<ClientObservation>] = []
    /// All session IDs, in creation order. The IDs themselves differ between ensembles.
    private(set) var sessions: [Int64] = []
    private var watches = 0
    private var step = 0

    init(
        connect: @escaping @Sendable () async throws -> ZooKeeperClient,
        expire: @escaping @Sendable (ZooKeeperClient) async throws -> Void
    ) {
        self.connect = connect
        self.expire = expire
    }

    func start(clients count: Int) async throws {
        for _ in 0..<count {
            clients.append(try await newClient())
            observations.append(Recorder())
        }
    }

    private func newClient() async throws -> ZooKeeperClient {
        let client = try await connect()
        sessions.append(try await session(of: client).id)
        return client
    }

    func stop() async {
        for client in clients { await client.close() }
        clients = []
    }

    /// Performs a step and returns what each client observed as a result.
    func perform(_ next: ConformanceStep) async throws -> [[ClientObservation]] {
        for observations in observations { observations.removeAll() }
        step += 1
        switch next {
        case .requests(let client, let requests):
            try await perform(requests, clients[client], observations[client])
        case .closeSession(let client):
            await clients[client].close()
            clients[client] = try await newClient()
        case .expireSession(let client):
            let states = clients[client].states
            try await expire(clients[client])
            _ = await first(of: states) { $0 == .expired }
            _ = await first(of: states) { $0 == .connected }
            // The client may or may not see the deletion of its own ephemeral znodes, because its connection is closed
            // at the same moment.
            let seen = observations[client].all
            observations[client].removeAll()
            for observation in seen { observations[client].append(observation.normalizedForExpiry) }
            sessions.append(try await session(of: clients[client]).id)
        }
        // Flush pending events: any event caused by this step reaches a client before its next response.
        for client in clients { _ = try await client.exists(.root) }
        return observations.map(\.all)
    }

    private func perform(
        _ requests: [ConformanceRequest], _ client: ZooKeeperClient, _ observations: Recorder<ClientObservation>
    ) async throws {
        let session = try await session(of: client)
        let (responses, continuation) = AsyncStream.makeStream(of: Void.self)
        for request in requests {
            let step = step
            var watch: WatchID?
            if let kind = request.watchKind {
                watches += 1
                let number = watches
                let path = request.request(nil).path ?? .root
                watch = try session.reserveWatch(on: path, by: kind) { result in
                    switch result {
                    case .success(let notification):
                        observations.append(.event(watch: number, WatchEvent(notification.kind, path: path)))
                    case .failure(let failure): observations.append(.watchEnded(watch: number, failure.code))
                    }
                }
            }
            session.submit(request.request(watch), deadline: .firm(after: .seconds(20))) { result in
                observations.append(.response(step: step, result))
                continuation.yield()
            }
        }
        if requests.isEmpty { return }
        var count = 0
        for await _ in responses {
            count += 1
            if count == requests.count { break }
        }
    }

    private func session(of client: ZooKeeperClient) async throws -> Session {
        let found = Promise<Result<Session, ZooKeeperError>>()
        client.whenSession { found.resolve($0) }
        return try await found.value().get()
    }
}
