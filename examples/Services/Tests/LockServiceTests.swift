import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import Subprocess
import SystemPackage
import Testing

/// Tests the lock service's responses to valid and invalid requests.
@Suite(.serialized) struct LockServiceTests {
    private struct Body: Decodable {
        struct Problem: Decodable { var message: String }
        var claim: String?
        var secret: String?
        var state: String?
        var certainFor: Double?
        var error: Problem?
    }

    private static func send(
        _ method: HTTPMethod, _ url: String, secret: String? = nil, body: String? = nil
    ) async throws -> (status: Int, decoded: Body?) {
        var request = HTTPClientRequest(url: url)
        request.method = method
        if let secret { request.headers.add(name: "Claim-Secret", value: secret) }
        if let body { request.body = .bytes(ByteBuffer(string: body)) }
        let response = try await HTTPClient.shared.execute(request, timeout: .seconds(30))
        let bytes = try await response.body.collect(upTo: 100_000)
        return (Int(response.status.code), try? JSONDecoder().decode(Body.self, from: Data(bytes.readableBytesView)))
    }

    /// Creates a claim and waits until it holds the lock. Each long poll returns when the claim's position changes.
    private static func hold(
        _ claims: String, _ body: String
    ) async throws -> (claim: String, secret: String?, certainFor: Double?) {
        var state = try #require(try await send(.POST, claims + "?wait=20", body: body).decoded)
        let (claim, secret) = (try #require(state.claim), state.secret)
        while state.state == "waiting" {
            state = try #require(try await send(.GET, "\(claims)/\(claim)?wait=20", secret: secret).decoded)
        }
        #expect(state.state == "held")
        return (claim, secret, state.certainFor)
    }

    @Test func claimRequiresItsSecretAndExpiresWithoutRenewal() async throws {
        try await Example("lock-service").serving(["--port", "0"]) { instances in
            let locks = instances.map { $0 + "/v1/locks/tea" }
            var first = try await Self.send(.POST, locks[0] + "/claims", body: #"{"owner": "Ann", "lifetime": 300}"#)
            #expect(first.status == 201)
            let claim = try #require(first.decoded?.claim)
            let secret = try #require(first.decoded?.secret)
            // The request waits only briefly for the lock, and the first grant may take longer on a busy machine.
            if first.decoded?.state == "waiting" {
                first = try await Self.send(.GET, locks[0] + "/claims/\(claim)?wait=20", secret: secret)
            }
            #expect(first.decoded?.state == "held")

            // Any instance serves the claim, but only to a client that has the secret.
            let other = locks[1] + "/claims/" + claim
            #expect(try await Self.send(.GET, other, secret: secret).decoded?.state == "held")
            #expect(try await Self.send(.DELETE, other, secret: "guessed").status == 403)
            #expect(try await Self.send(.DELETE, other).status == 400)
            #expect(try await Self.send(.POST, locks[1] + "/claims", body: "{}").decoded?.state == "waiting")

            // When a holder fails to renew, the next claim gets the lock and the previous holder receives 410.
            let claims = instances.map { $0 + "/v1/locks/coffee/claims" }
            let brief = try await Self.hold(claims[0], #"{"lifetime": 1}"#)
            #expect(brief.certainFor ?? 9 <= 1)
            _ = try await Self.hold(claims[1], "{}")
            let late = try await Self.send(.GET, claims[1] + "/" + brief.claim, secret: brief.secret)
            #expect(late.status == 410)
            #expect(late.decoded?.error?.message.contains("not renewed") == true)
        }
    }

    /// A client may repeat a long poll, for example after a proxy has timed out the first one.
    @Test func overlappingLongPollsKeepClaimAlive() async throws {
        try await Example("lock-service").serving(["--port", "0", "--instances", "1"]) { instances in
            let claims = (instances.first ?? "") + "/v1/locks/tea/claims"
            _ = try await Self.hold(claims, #"{"lifetime": 60}"#)
            let next = try await Self.send(.POST, claims, body: #"{"lifetime": 2}"#)
            let claim = claims + "/" + (try #require(next.decoded?.claim))
            let secret = next.decoded?.secret
            async let first = Self.send(.GET, claim + "?wait=1", secret: secret)
            async let second = Self.send(.GET, claim + "?wait=5", secret: secret)
            let responses = try await [first, second]
            #expect(responses.map(\.status) == [200, 200])
        }
    }

    @Test func invalidRequestsGetStatusAndErrorMessage() async throws {
        try await Example("lock-service").serving(["--port", "0", "--instances", "1"]) { instances in
            let locks = (instances.first ?? "") + "/v1/locks/"
            let requests: [(HTTPMethod, String, String?, Int)] = [
                (.POST, "tea/claims", "{", 400),
                (.POST, "tea/claims", String(repeating: " ", count: 100_000) + "{}", 413),
                (.POST, "tea/claims", #"{"lifetime": 1e9}"#, 400),
                (.POST, "tea/claims?wait=never", "{}", 400),
                (.POST, "..%2F..%2Fzookeeper/claims", "{}", 400),
                (.GET, "%00", nil, 400),
                (.PUT, "tea", nil, 405),
                (.GET, "tea/claims/nobody.knows", nil, 400),
            ]
            for (method, path, body, status) in requests {
                let response = try await Self.send(method, locks + path, body: body)
                #expect(response.status == status, "\(method) \(path)")
                #expect(response.decoded?.error?.message.isEmpty == false, "\(method) \(path)")
            }
        }
    }

    @Test func pythonClientsIncrementCounterWithoutLostUpdates() async throws {
        let folder = FileManager.default.temporaryDirectory.appending(path: "lock-service-\(UUID())")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let counter = folder.appending(path: "counter")
        try "0".write(to: counter, atomically: true, encoding: .utf8)
        let script = """
            import sys
            sys.path.insert(0, "\(Example.package)/LockService")
            from lock import Lock
            for _ in range(20):
                with Lock("counter", sys.argv[1]):
                    count = int(open(sys.argv[2]).read())
                    open(sys.argv[2], "w").write(str(count + 1))
            """
        try await Example("lock-service").serving(["--port", "0"]) { instances in
            try await withThrowingTaskGroup(of: Void.self) { group in
                for number in 0..<4 {
                    group.addTask {
                        let result = try await Subprocess.run(
                            .name("python3"),
                            arguments: ["-B", "-c", script, instances[number % instances.count], counter.path],
                            output: .discarded, error: .string(limit: 100_000))
                        #expect(result.terminationStatus == .exited(0), "\(result.standardError)")
                    }
                }
                try await group.waitForAll()
            }
        }
        #expect(try String(contentsOf: counter, encoding: .utf8) == "80")
    }

    /// The tests in `lock_test.py` use a scripted service, so that they can choose the moment and the kind of a loss.
    @Test func pythonClientStopsWorkWhenTheLockIsLost() async throws {
        let result = try await Subprocess.run(
            .name("python3"), arguments: ["-B", "\(Example.package)/Tests/lock_test.py"], output: .discarded,
            error: .string(limit: 1_000_000))
        #expect(result.terminationStatus == .exited(0), "\(result.standardError)")
    }

    private static let schemathesis = URL(filePath: Example.package + "/../../.build/examples/venv/bin/schemathesis")
    private static let isInstalled = FileManager.default.isExecutableFile(atPath: schemathesis.path)

    @Test(.enabled(if: isInstalled, "not installed: schemathesis. Run zk-config/setup --examples"))
    func serviceConformsToOpenAPIDocument() async throws {
        try await Example("lock-service").serving(["--port", "0", "--instances", "1"]) { instances in
            let result = try await Subprocess.run(
                .path(FilePath(Self.schemathesis.path)),
                arguments: ["run", (instances.first ?? "") + "/openapi.yaml", "--max-examples", "30", "--seed", "1"],
                // Schemathesis creates a directory in its working directory.
                workingDirectory: FilePath(FileManager.default.temporaryDirectory.path),
                output: .string(limit: 1_000_000), error: .string(limit: 1_000_000))
            #expect(result.terminationStatus == .exited(0), "\(result.standardOutput)")
        }
    }

    /// Without a format, generated clients use 32 bits, which no token of an ensemble fits into.
    @Test func everyIntegerOfTheAPIHasAFormat() throws {
        let document = try String(contentsOfFile: Example.package + "/LockService/openapi.yaml", encoding: .utf8)
        #expect(document.ranges(of: "type: integer").count == document.ranges(of: "type: integer, format: int").count)
        #expect(document.ranges(of: "token: {type: integer, format: int64").count == 2)
    }
}
