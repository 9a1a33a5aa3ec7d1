import Testing

@testable import ZooKeeper

@Suite struct EnsembleMembersTests {
    private func servers(in text: String, listed: String = "zk:2281", usesTLS: Bool = false) throws -> [String] {
        EnsembleMembers(listed: try ConnectString(listed).servers, usesTLS: usesTLS).servers(in: Array(text.utf8))
            .map(\.description)
    }

    @Test(arguments: [
        ("a:2888:3888:participant;0.0.0.0:2181", ["a:2181"]), ("a:2888:3888:observer;b:2181", ["b:2181"]),
        ("a:2888:3888;2181", ["a:2181"]), ("a:2888:3888:participant", ["a:2281"]),
        ("[2001:db8::1]:2888:3888;[0:0:0:0:0:0:0:0]:2181", ["[2001:db8::1]:2181"]),
        ("a:2888:3888|b:2888:3888:participant;0.0.0.0:2181", ["a:2181", "b:2181"]),
        ("0.0.0.0:2888:3888;0.0.0.0:2181", []), ("a:2888:3888;localhost:2181", []), ("", []), (";;[|", []),
    ])
    func memberLineYieldsItsReachableClientAddresses(line: String, expected: [String]) throws {
        #expect(try servers(in: "server.1=\(line)\ngroup.1=1:2:3\nversion=100000000") == expected)
    }

    @Test func secureClientKeepsItsOwnPort() throws {
        #expect(try servers(in: "server.1=a:2888:3888;2181", usesTLS: true) == ["a:2281"])
    }

    @Test func memberIsIgnoredIfItsPortWouldBeAGuess() throws {
        #expect(try servers(in: "server.1=a:2888:3888", listed: "x:1,y:2").isEmpty)
    }

    @Test(arguments: ["/", "/app", "/zoo"]) func configurationIsReachableFromAnyChroot(path: String)
        throws
    {
        let chroot = Chroot(try NodePath(path))
        #expect(chroot.full(chroot.configPath) == "/zookeeper/config")
    }
}
