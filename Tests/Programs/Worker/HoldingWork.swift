import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperProcessControl

/// Holds `/x` until it is killed, and prints the ID of its child: 0 for none, 1 for a fork, and 2 for an executed program.
struct HoldingWork: Work {
    private let file: String
    private let childKind: Int

    init?(file: String, numbers: [Int]) {
        guard numbers.count == 1 else { return nil }
        (self.file, childKind) = (file, numbers[0])
    }

    func configure(_ configuration: inout ZooKeeperClient.Configuration) {
        configuration.sessionFile = SessionFile(path: file)
    }

    func run(_ client: ZooKeeperClient) async throws {
        try await client.lock("/x").withLock { _ in
            let line = "\(startChild())\n"
            _ = write(STDOUT_FILENO, line, line.utf8.count)
            try await Task.sleep(for: .seconds(300))
        }
    }

    private func startChild() -> pid_t {
        var child: pid_t = 0
        if childKind == 2 {
            posix_spawnp(&child, "sleep", nil, nil, [strdup("sleep"), strdup("300"), nil], ThisProcess.environment)
        }
        guard childKind == 1 else { return child }
        child = ThisProcess.fork()
        guard child == 0 else { return child }
        sleep(300)
        _exit(0)
    }
}
