import ArgumentParser
import ZooKeeper
import _ZooKeeperToolArguments

struct CreateRootCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create-root",
        abstract: "Create the chroot znode if it does not exist.",
        discussion: """
            The chroot is the path after the hosts in --servers. It is created as a persistent znode, along with any \
            missing parents, so it remains even when it contains no locks.

            Examples:
              zklock create-root --servers zk1:2181,zk2:2181,zk3:2181/shop
            """)

    @OptionGroup var connection: ConnectionOptions

    func run() async throws {
        let servers = connection.connectString
        guard let slash = servers.firstIndex(of: "/"), servers[slash...] != "/" else {
            throw ValidationError("'\(servers)' has no chroot: use the form host:port/chroot")
        }
        try await ZooKeeperClient.createRoot(try connection.configuration())
        Zklock.writeOutput("\(servers[slash...]) exists\n")
    }
}
