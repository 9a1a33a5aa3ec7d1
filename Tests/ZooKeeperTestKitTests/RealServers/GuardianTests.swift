import Glibc
import TestSupport
import Testing

@testable import ZooKeeperTestKit

@Suite(.lightweight) struct GuardianTests {
    /// Simulates a server that is killed during startup. It recreates its data directory using the absolute path.
    @Test func directoryRecreatedDuringCleanUpIsRemoved() async throws {
        let directory = ServerFiles(environment: EnvironmentVariables.current()).directory
        let guardian = try await Guardian.start(directory: directory)
        let program = """
            chdir $ARGV[0]; open F, ">server.pid.new"; print F "$$\\n"; close F; rename "server.pid.new", "server.pid";
            while (1) { mkdir $ARGV[0]; mkdir "$ARGV[0]/data" }
            """
        let arguments: [String] = ["perl", "-e", program, directory]
        let words = arguments.map { strdup($0) } + [nil]
        let environment = EnvironmentVariables.current().map { strdup("\($0)=\($1)") } + [nil]
        defer { for text in words + environment { free(text) } }
        var pid: pid_t = 0
        try #require(posix_spawnp(&pid, "perl", nil, nil, words, environment) == 0)
        try await waitUntil { access(directory + "/server.pid", F_OK) == 0 }
        let finished = Task { await guardian.finish() }
        var status: Int32 = 0
        waitpid(pid, &status, 0)
        await finished.value
        for name in [directory, directory + ".gone"] { #expect(access(name, F_OK) != 0, "\(name)") }
    }
}
