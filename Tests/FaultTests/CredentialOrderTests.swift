import TestSupport
import Testing
import ZooKeeperFaultKit
import ZooKeeperTestKit

@testable import ZooKeeper

extension FaultTests.ClientProxy {
    /// The second write waits in the transport, because a credential is never in flight together with another request.
    @Test func writeThatWaitsBehindACredentialFailsWithItsConnection() async throws {
        try await TestServer.with { server in
            try await FaultProxy.with(to: server) { proxy in
                try await ZooKeeperClient.with(.toleratingRestarts(proxy.connectString)) { client in
                    let session = try #require(client.currentSession)
                    func submit(_ request: Request) -> Promise<RequestResult> {
                        let result = Promise<RequestResult>()
                        session.submit(request, deadline: .firm(after: .seconds(600))) { result.resolve($0) }
                        return result
                    }

                    await proxy.freeze(.toServer)
                    _ = submit(.create(try NodePath("/data"), data: [], mode: .persistent, acl: [.open]))
                    let login = submit(.authenticate(.digest(user: "shop", password: "example")))
                    let marker = submit(.create(try NodePath("/marker"), data: [], mode: .persistent, acl: [.open]))
                    await proxy.cut()
                    await proxy.pass()

                    #expect(await marker.value() == .failure(RequestFailure(.connectionLost)))
                    #expect(await login.value() == .success(.done))
                    #expect(try await client.exists("/marker") == nil)
                }
            }
        }
    }
}
