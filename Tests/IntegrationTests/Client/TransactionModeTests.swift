import TestSupport
import Testing
import ZooKeeper

@Suite(.lightweight) struct TransactionModeTests {
    /// When the server creates a container, its response includes a `Stat` after the path, which the C client misreads
    /// as the next result.
    @Test
    func containerInTransactionIsRejected() async throws {
        try await SharedServer.withClient { client in
            for number in 0..<200 {
                var transaction = Transaction()
                transaction.create(try NodePath("/c\(number)"), mode: .container)
                transaction.create(try NodePath("/n\(number)"))
                await expect(.unimplemented) { try await client.commit(transaction) }
            }
        }
    }
}
