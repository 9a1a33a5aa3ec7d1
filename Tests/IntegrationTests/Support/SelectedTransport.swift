import Testing

@testable import ZooKeeper

/// The transport that `ZOOKEEPER_TRANSPORT` selects for this run of the tests.
enum SelectedTransport {
    static let isNIO = (try? ZooKeeperClient.TransportKind.select(nil)) == .nio

    /// Whether it is the multi-threaded build of the C client.
    static var isThreaded: Bool {
        #if CTransport || !NIOTransport
        !isNIO && (try? CClient.opened().isThreaded) == true
        #else
        false
        #endif
    }
}

extension Trait where Self == ConditionTrait {
    /// Skips a test in a run over the SwiftNIO transport.
    static func needsCClient(_ reason: Comment) -> Self { .enabled(if: !SelectedTransport.isNIO, reason) }
}

extension NetworkTransport {
    var hosts: [String] { targets.map(\.address) }
}

extension Transport {
    #if CTransport || !NIOTransport
    var cClient: CClientTransport? { self as? CClientTransport }
    #endif

    /// The number of requests that have been sent and have no response yet.
    var requestsInFlight: Int {
        #if NIOTransport
        if let nio = self as? NIOTransport { return nio.state.withLock(\.machine.pending.count) }
        #endif
        #if CTransport || !NIOTransport
        if let cClient { return cClient.handle.withLock { _ in cClient.inbox.content.pointee.pendingCount } }
        #endif
        return 0
    }
}
