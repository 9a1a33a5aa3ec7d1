import Glibc
import Testing

@testable import ZooKeeperTestKit

@Suite(.startsServers) struct TestServerCleanUpTests {
    private struct Failure: Error {}

    @Test func `The server is cleaned up when the body returns`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            try await TestServer.with(.init(), environment: environment) { server in
                #expect(!TestServerLeftovers.processes(mentioning: server.directory).isEmpty)
            }
        }
    }

    @Test func `The server is cleaned up and the error is rethrown when the body throws`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            await #expect(throws: Failure.self) {
                try await TestServer.with(.init(), environment: environment) { _ in throw Failure() }
            }
        }
    }

    @Test func `A paused or killed server is cleaned up`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            try await TestServer.with(.init(), environment: environment) { try $0.pause() }
            try await TestServer.with(.init(), environment: environment) { try await $0.kill() }
        }
    }

    @Test func `The server is cleaned up when the task is cancelled in the body`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            let (started, start) = AsyncStream<Void>.makeStream()
            let task = Task {
                try await TestServer.with(.init(), environment: environment) { _ in
                    start.finish()
                    try await Task.sleep(for: .seconds(3600))
                }
            }
            for await _ in started {}
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
        }
    }

    // The delays cover every phase of startup: before the guardian starts, at launch, and while the server initializes.
    @Test(arguments: [0, 1, 2, 4, 8, 16, 32, 64, 128, 256])
    func `The server is cleaned up when the task is cancelled during startup`(milliseconds: Int) async throws {
        try await TestServerLeftovers.expectNone { environment in
            let task = Task {
                try await TestServer.with(.init(), environment: environment) { _ in
                    try await Task.sleep(for: .seconds(3600))
                }
            }
            try await Task.sleep(for: .milliseconds(milliseconds))
            task.cancel()
            await #expect(throws: CancellationError.self) { try await task.value }
        }
    }

    @Test func `A failed start is cleaned up and its error includes the log`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            var configuration = TestServer.Configuration()
            configuration.additionalSettings = ["tickTime": "soon"]
            let error = await #expect(throws: TestKitError.self) {
                try await TestServer.with(configuration, environment: environment) { _ in }
            }
            #expect(error?.code == .exitedEarly)
            #expect(error?.description.contains("NumberFormatException") == true)
        }
    }

    @Test func `A port conflict is reported and every attempt is cleaned up`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            try await TestServer.with(.init(), environment: environment) { first in
                var configuration = TestServer.Configuration()
                configuration.additionalSettings = ["clientPort": String(first.port)]
                let error = await #expect(throws: TestKitError.self) {
                    try await TestServer.with(configuration, environment: environment) { _ in }
                }
                #expect(error?.code == .addressInUse)
                let answer = try await first.fourLetterWord("ruok")
                #expect(answer == "imok")
            }
        }
    }

    @Test func `The server is cleaned up when startup times out`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            var configuration = TestServer.Configuration()
            configuration.startTimeout = .milliseconds(1)
            // Listen on a port that is never probed, so that startup times out even if the test itself is delayed.
            let elsewhere = try PortReservation.any()
            configuration.additionalSettings = ["clientPort": String(elsewhere.port)]
            let error = await #expect(throws: TestKitError.self) {
                try await TestServer.with(configuration, environment: environment) { _ in }
            }
            #expect(error?.code == .notReady)
            withExtendedLifetime(elsewhere) {}
        }
    }

    @Test func `The server is cleaned up even if the guardian was killed`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            try await TestServer.with(.init(), environment: environment) { server in
                let guardians = TestServerLeftovers.processes(mentioning: "zookeeper-testkit-guardian")
                let own = TestServerLeftovers.processes(mentioning: server.directory).filter(guardians.contains)
                #expect(own.count == 1)
                for pid in own { #expect(Glibc.kill(pid, SIGKILL) == 0) }
            }
        }
    }

    @Test func `The guardian does not kill an unrelated process with a stale PID`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            try await TestServer.with(.init(), environment: environment) { server in
                // Simulate this process reusing the server's PID. It must survive for the test to finish.
                try ServerFiles.write("\(getpid())\n", to: server.directory + "/stale.pid")
            }
        }
    }

    @Test func `The error for missing Java includes the install commands`() async throws {
        try await TestServerLeftovers.expectNone { environment in
            let bare = environment.merging(["PATH": "/nonexistent", "JAVA_HOME": "/nonexistent"]) { $1 }
                .filter { $0.key != "ZOOKEEPER_JAVA" }
            let error = await #expect(throws: TestKitError.self) {
                try await TestServer.with(.init(), environment: bare) { _ in }
            }
            #expect(error?.code == .javaMissing)
            #expect(error?.description.contains("apt-get install default-jre-headless libzookeeper-java") == true)
            #expect(error?.description.contains("./zk-config/setup") == true)
        }
    }

    @Test func `The error for an unusable temporary directory includes its path`() async throws {
        let environment = EnvironmentVariables.current().merging(["TMPDIR": "/nonexistent"]) { $1 }
        let error = await #expect(throws: TestKitError.self) {
            try await TestServer.with(.init(), environment: environment) { _ in }
        }
        #expect(error?.code == .directoryUnusable)
        #expect(error?.description.contains("/nonexistent/zookeeper-testkit-") == true)
        #expect(error?.description.contains("No such file or directory") == true)
    }

    @Test func `A server that escapes its scope cannot be restarted`() async throws {
        let server = try await TestServer.with { $0 }
        let error = await #expect(throws: TestKitError.self) { try await server.restart() }
        #expect(error?.code == .notRunning)
        #expect(!TestServerLeftovers.exists(server.directory))
    }
}
