import TestSupport
import Testing
import ZooKeeper

@Suite(.lightweight) struct ClientACLTests {
    @Test func aclCanBeReadAndReplaced() async throws {
        try await SharedServer.withClient { client in
            let path = try NodePath("/a")
            try await client.create(path)
            let (acl, stat) = try await client.acl(of: path)
            #expect(acl == [.open])
            #expect(stat.aversion == 0)
            try await client.setACL(
                [.readable, ACL([.admin, .delete], scheme: "world", id: "anyone")], of: path, version: 0)
            #expect(try await client.acl(of: path).stat.aversion == 1)
            await expect(.notAuthorized) { try await client.set(path, data: []) }
            await expect(.badVersion) { try await client.setACL([.open], of: path, version: 0) }
            await expect(.invalidACL) { try await client.setACL([], of: path) }
            await expect(.noNode) { try await client.acl(of: NodePath("/nothing")) }
        }
    }

    @Test func eachCreateOfATransactionKeepsItsOwnACLAndMode() async throws {
        try await SharedServer.withClient { client in
            let mixed = [ACL.readable, ACL([.admin, .delete], scheme: "world", id: "anyone")]
            let nodes: [(path: NodePath, mode: CreateMode, acl: [ACL])] = [
                (try NodePath("/a"), .persistent, [.open]), (try NodePath("/b"), .ephemeral, mixed),
                (try NodePath("/c"), .ephemeral, [.open]), (try NodePath("/d"), .persistent, [.readable]),
            ]
            var transaction = Transaction()
            for node in nodes { transaction.create(node.path, mode: node.mode, acl: node.acl) }
            try await client.commit(transaction)
            for node in nodes {
                let (acl, stat) = try await client.acl(of: node.path)
                #expect(acl == node.acl)
                #expect((stat.ephemeralOwner != 0) == (node.mode == .ephemeral))
            }
        }
    }

    @Test func digestCredentialGrantsAccessAcrossSessions() async throws {
        try await SharedServer.withRoot { configuration in
            var ours = configuration
            ours.credentials = [.digest(user: "ann", password: "secret")]
            let path = try NodePath("/private")
            let server = try await SharedServer.server.value
            let client = try await ZooKeeperClient.connect(ours)
            try await client.create(path, data: [1], acl: [.creator])
            #expect(try await client.acl(of: path).acl.first?.scheme == "digest")

            let other = try await ZooKeeperClient.connect(configuration)
            await expect(.notAuthorized) { try await other.get(path) }
            try await other.authenticate(.digest(user: "ann", password: "wrong"))
            await expect(.notAuthorized) { try await other.get(path) }
            try await other.authenticate(.digest(user: "ann", password: "secret"))
            #expect(try await other.get(path).data == [1])

            // Credentials from the configuration and from `authenticate` are both sent in the next session, before its
            // first request.
            for each in [client, other] {
                let states = each.states
                try await server.expireSession(of: each)
                _ = await first(of: states) { $0 == .expired }
                #expect(try await each.get(path).data == [1])
            }
            await client.close()
            await other.close()
        }
    }

    /// Recent servers reject `exists` for a znode that the client may not read, so the client cannot check such a
    /// chroot directly.
    @Test func connectSucceedsWithUnreadableChroot() async throws {
        try await SharedServer.withRoot { configuration in
            var ours = configuration
            ours.credentials = [.digest(user: "ann", password: "secret")]
            try await ZooKeeperClient.with(ours) { ann in
                try await ann.create(NodePath("/open"))
                try await ann.setACL([.creator], of: .root)
            }
            try await ZooKeeperClient.with(configuration) { other in
                await expect(.notAuthorized) { try await other.children(.root) }
                try await other.create(NodePath("/open/a"))
            }
        }
    }

    @Test func unknownAuthSchemeThrowsAndClientRecovers() async throws {
        try await SharedServer.withRoot { configuration in
            let client = try await ZooKeeperClient.connect(configuration)
            await expect(.authenticationFailed) {
                try await client.authenticate(Credential(scheme: "nonsense", data: [1]))
            }
            #expect(try await client.children(.root) == [])
            await client.close()

            var wrong = configuration
            wrong.credentials = [Credential(scheme: "nonsense", data: [1])]
            await expect(.authenticationFailed) { try await ZooKeeperClient.connect(wrong) }
        }
    }

    /// A server that rejects a credential closes the connection but keeps the session alive.
    @Test func rejectedCredentialDeletesEphemeralZnodesPromptly() async throws {
        try await SharedServer.withRoot { configuration in
            try await ZooKeeperClient.with(configuration) { other in
                let client = try await ZooKeeperClient.connect(configuration)
                let path = try NodePath("/held")
                try await client.create(path, mode: .ephemeral)
                let watch = try await other.existsAndWatch(path).watch
                let start = ContinuousClock.now
                await expect(.authenticationFailed) {
                    try await client.authenticate(Credential(scheme: "nonsense", data: [1]))
                }
                #expect(try await watch.event().kind == .deleted)
                let elapsed = ContinuousClock.now - start
                #expect(elapsed < configuration.sessionTimeout / 2, "\(elapsed)")
                await client.close()
            }
        }
    }

    @Test func childrenAndStatReturnsNamesAndStat() async throws {
        try await SharedServer.withClient { client in
            try await client.create(NodePath("/a"))
            try await client.create(NodePath("/a/b"))
            let (names, stat) = try await client.childrenAndStat(NodePath("/a"))
            #expect(names == ["b"])
            #expect(stat.numChildren == 1)
            try await client.sync()
            await expect(.invalidArgument) { try await client.authenticate(Credential(scheme: "", data: [])) }
        }
    }
}
