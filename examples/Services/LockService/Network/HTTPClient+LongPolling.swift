import AsyncHTTPClient

extension HTTPClient {
    /// A client for long polls. Its connection limit is high enough that requests do not wait for each other.
    static let longPolling: HTTPClient = {
        var configuration = HTTPClient.Configuration()
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = 10_000
        // Fail fast, so that the caller can try another instance instead of retrying a dead one.
        configuration.connectionPool.retryConnectionEstablishment = false
        return HTTPClient(eventLoopGroupProvider: .singleton, configuration: configuration)
    }()
}
