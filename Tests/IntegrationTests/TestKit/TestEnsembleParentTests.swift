import Glibc
import TestSupport
import Testing

@testable import ZooKeeperTestKit

extension TestEnsembleTests {
    @Suite struct Parents {
        @Test func `Members are cleaned up when the process that started them is killed`() async throws {
            try await TestServerLeftovers.expectNone { environment in
                let parent = try #require(environment["TMPDIR"])
                let demo = try Self.start(
                    BuiltProgram("fair-queue").path, ["--ensemble", "--rounds", "1000"], directory: parent)
                // Each member records its PID when it is launched.
                try await waitUntil(within: .seconds(30), every: .milliseconds(20)) {
                    let servers = TestServerLeftovers.processes(mentioning: "QuorumPeerMain")
                    return TestServerLeftovers.processes(mentioning: parent).count(where: servers.contains) == 3
                }
                #expect(kill(demo, SIGKILL) == 0)
                var status: Int32 = 0
                #expect(waitpid(demo, &status, 0) == demo)
                try await waitUntil(within: .seconds(30), every: .milliseconds(20)) {
                    TestServerLeftovers.processes(mentioning: parent).isEmpty
                }
            }
        }

        private static func start(_ program: String, _ arguments: [String], directory: String) throws -> pid_t {
            var actions = posix_spawn_file_actions_t()
            posix_spawn_file_actions_init(&actions)
            defer { posix_spawn_file_actions_destroy(&actions) }
            posix_spawn_file_actions_addopen(&actions, STDOUT_FILENO, "/dev/null", O_WRONLY, 0)
            let variables = EnvironmentVariables.current().merging(["TMPDIR": directory]) { $1 }
            let words = ([program] + arguments).map { strdup($0) } + [nil]
            let environment = variables.map { strdup("\($0)=\($1)") } + [nil]
            defer { for text in words + environment { free(text) } }
            var pid: pid_t = 0
            try #require(posix_spawn(&pid, program, &actions, nil, words, environment) == 0)
            return pid
        }

    }
}
