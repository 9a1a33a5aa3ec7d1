import Foundation
import Glibc
import Subprocess
import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// Coexistence with another library in the same process that uses the C client directly and loads its multi-threaded
/// build with globally visible symbols.
@Suite(.runsInOwnProcess, .enabled(if: Neighbour.compiler != nil, "neither clang nor gcc is on PATH"))
struct NeighbourTests {
    @Test func clientWorksWhenOtherLibraryLoadsFirst() async {
        await #expect(processExitsWith: .success) {
            try await Neighbour.withServers { servers in
                let neighbour = try await Neighbour()
                let session = try neighbour.open(servers)
                try await Neighbour.shareTheProcess(servers, neighbour, session)
            }
        }
    }

    @Test func clientWorksWhenOtherLibraryLoadsLater() async {
        await #expect(processExitsWith: .success) {
            try await Neighbour.withServers { servers in
                try await ZooKeeperClient.with(.quiet(servers)) { client in
                    _ = try await client.exists(.root)
                    let neighbour = try await Neighbour()
                    try await Neighbour.shareTheProcess(servers, neighbour, neighbour.open(servers))
                    _ = try await client.exists(.root)
                }
            }
        }
    }

    private static let forwardedSockets = Counter()

    /// Imitates another copy of this package, which redirects the same imports and gives its threads the same names.
    @Test(.needsCClient("only the C transport redirects imports"))
    func otherHandlesKeepUsingAnEarlierRedirection() async {
        await #expect(processExitsWith: .success) {
            let name = SharedLibrary.cClientNames.multiThreaded
            setenv("ZOOKEEPER_C_CLIENT", name, 1)
            let counting: @convention(c) (Int32, Int32, Int32) -> Int32 = {
                NeighbourTests.forwardedSockets.add()
                return socket($0, $1, $2)
            }
            try SharedLibrary(name, prefersOwnSymbols: false)
                .redirect("socket", to: unsafeBitCast(counting, to: UnsafeRawPointer.self))
            try await Neighbour.withServers { servers in
                try await ZooKeeperClient.with(.quiet(servers)) { client in
                    #expect(NeighbourTests.forwardedSockets.value == 0)
                    let neighbour = try await Neighbour()
                    CurrentThread.name = "zk-c"
                    try await Neighbour.shareTheProcess(servers, neighbour, neighbour.open(servers))
                    #expect(NeighbourTests.forwardedSockets.value > 0)
                    _ = try await client.exists(.root)
                }
            }
        }
    }
}

/// The other library, built from `Tests/Programs/Neighbour/neighbour.c`.
struct Neighbour {
    private typealias Open = @convention(c) (UnsafePointer<CChar>) -> UnsafeMutableRawPointer?
    private typealias Work = @convention(c) (UnsafeMutableRawPointer, UnsafePointer<CChar>, Int32) -> Int32
    private typealias Close = @convention(c) (UnsafeMutableRawPointer) -> Int32

    /// A handle from the other library. It is `@unchecked Sendable` because the handle may be used on any thread.
    struct Session: @unchecked Sendable { fileprivate let handle: UnsafeMutableRawPointer }

    private let open: Open
    private let work: Work
    private let close: Close

    static let compiler = ["clang", "gcc"].first { name in
        (getenv("PATH").map { String(cString: $0) } ?? "").split(separator: ":").contains {
            access("\($0)/\(name)", X_OK) == 0
        }
    }

    /// Builds the library and loads it as if the application had linked against it.
    init() async throws {
        let source = URL(filePath: #filePath).deletingLastPathComponent()
            .appending(path: "../../Programs/Neighbour/neighbour.c").path
        let directory = FileManager.default.temporaryDirectory.appending(path: "neighbour-\(getpid())")
        try FileManager.default.createDirectory(at: directory, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: directory) }
        let library = directory.appending(path: "neighbour.so").path
        let result = try await Subprocess.run(
            .name(#require(Self.compiler)),
            arguments: ["-shared", "-fPIC", "-DTHREADED", "-o", library, source, "-lzookeeper_mt"],
            output: .discarded, error: .string(limit: 100_000))
        try #require(result.terminationStatus.isSuccess, "\(result.standardError)")
        let loaded = try #require(dlopen(library, RTLD_NOW | RTLD_GLOBAL), "\(String(cString: dlerror()))")
        open = unsafeBitCast(try #require(dlsym(loaded, "neighbour_open")), to: Open.self)
        work = unsafeBitCast(try #require(dlsym(loaded, "neighbour_work")), to: Work.self)
        close = unsafeBitCast(try #require(dlsym(loaded, "neighbour_close")), to: Close.self)
    }

    func open(_ servers: String) throws -> Session {
        Session(handle: try #require(open(servers), "the other library failed to connect"))
    }

    static func withServers(_ body: @Sendable (String) async throws -> Void) async throws {
        try await TestServer.with { server in try await body(server.connectString) }
    }

    /// Runs a workload in both libraries concurrently, and then closes both sessions.
    static func shareTheProcess(_ servers: String, _ neighbour: Neighbour, _ session: Session) async throws {
        let rounds = 500
        let successes = Promise<Int32>()
        let (work, handle) = (neighbour.work, session)
        DetachedThread.start("neighbour") { successes.resolve(work(handle.handle, "/neighbour", Int32(rounds))) }
        try await ZooKeeperClient.with(.quiet(servers)) { client in
            let lock = try client.lock("/ours")
            for round in 0..<rounds {
                let token = try await lock.withLock(timeout: .seconds(30)) { lease in lease.fencingToken }
                #expect(token.rawValue > 0, "round \(round)")
            }
            #expect(await successes.value() == rounds)
        }
        #expect(neighbour.close(session.handle) == 0)
    }
}
