import Testing

@testable import ZooKeeper

/// Checks the client's side of DIGEST-MD5 against tokens that no real server would send.
@Suite struct SecureServerProofTests {
    private static let challenge = #"realm="zk-sasl-md5",nonce="abc",charset=utf-8,algorithm=md5-sess"#
    private static let proof = "rspauth=" + String(repeating: "0", count: 32)

    @Test(arguments: [
        [proof], [proof.uppercased()], [challenge, proof], [challenge, ""], [challenge, challenge], [challenge, "a=b"],
        ["garbage"], [#"nonce=""#], ["realm=a", proof], [#"nonce="abc",algorithm=md5-sess"#, proof],
    ])
    func invalidTokensFailAuthentication(tokens: [String]) throws {
        let exchange = try DigestExchange(user: "alice", password: "a", library: .shared())
        #expect(exchange.start() == [])
        let failure = #expect(throws: ConnectionFailure.self) {
            for token in tokens { _ = try exchange.respond(to: Array(token.utf8)) }
        }
        #expect(failure?.code == .authenticationFailed)
        #expect(!exchange.isComplete)
    }
}
