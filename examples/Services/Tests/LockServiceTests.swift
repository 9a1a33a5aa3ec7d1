import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import Subprocess
import SystemPackage
import Testing

/// What the lock service says to requests of all kinds.
@Suite(.serialized) struct LockServiceTests {
    private struct Answer: Decodable {
        struct Problem: Decodable { var message: String }
        var claim: String?
        var secret: String?
        var state: String?
        var certainFor: Double?
        var error: Problem?
    }

    private static func ask(
        _ method: HTTPMethod, _ url: String, secret: String? = nil, body: String? = nil
    ) async throws -> (status: Int, answer: Answer?) {
        var request = HTTPClientRequest(url: url)
        request.method = method
        if let secret { request.headers.add(name: "Claim-Secret", value: secret) }
        if let body { request.body = .bytes(ByteBuffer(string: body)) }
        let response = try await HTTPClient.shared.execute(request, timeout: .seconds(30))
        let bytes = try await response.body.collect(upTo: 100_000)
        return (Int(response.status.code), try? JSONDecoder().decode(Answer.self, from: Data(bytes.readableBytesView)))
    }

    @Test func aClaimIsItsClientsAlone() async throws {
        try await Example("lock-service").serving(["--port", "0"]) { instances in
            let locks = instances.map { $0 + "/v1/locks/tea" }
            var first = try await Self.ask(.POST, locks[0] + "/claims", body: #"{"owner": "Ann", "lifetime": 1}"#)
            #expect(first.status == 201)
            let claim = try #require(first.answer?.claim)
            let secret = try #require(first.answer?.secret)
            // The answer does not wait long for the lock, and a busy machine may need longer for the first one.
            if first.answer?.state == "waiting" {
                first = try await Self.ask(.GET, locks[0] + "/claims/\(claim)?wait=20", secret: secret)
            }
            #expect(first.answer?.state == "held")
            #expect(first.answer?.certainFor ?? 9 <= 1)

            // Any instance answers, and only to the client.
            let other = locks[1] + "/claims/" + claim
            #expect(try await Self.ask(.GET, other, secret: secret).answer?.state == "held")
            #expect(try await Self.ask(.DELETE, other, secret: "guessed").status == 403)
            #expect(try await Self.ask(.DELETE, other).status == 400)

            // The next one gets it when the first one does not renew, who then hears of it.
            let next = try await Self.ask(.POST, locks[1] + "/claims", body: "{}")
            #expect(next.answer?.state == "waiting")
            let nextClaim = try #require(next.answer?.claim)
            let held = try await Self.ask(.GET, locks[0] + "/claims/\(nextClaim)?wait=20", secret: next.answer?.secret)
            #expect(held.answer?.state == "held")
            let late = try await Self.ask(.GET, other, secret: secret)
            #expect(late.status == 410)
            #expect(late.answer?.error?.message.contains("not renewed") == true)
        }
    }

    /// A proxy has given up a request, say, and the client asks again.
    @Test func whoAsksAgainKeepsItsPlace() async throws {
        try await Example("lock-service").serving(["--port", "0", "--instances", "1"]) { instances in
            let claims = (instances.first ?? "") + "/v1/locks/tea/claims"
            let holder = try await Self.ask(.POST, claims, body: #"{"lifetime": 60}"#)
            #expect(holder.answer?.state == "held")
            let next = try await Self.ask(.POST, claims, body: #"{"lifetime": 2}"#)
            let claim = claims + "/" + (try #require(next.answer?.claim))
            let secret = next.answer?.secret
            async let first = Self.ask(.GET, claim + "?wait=1", secret: secret)
            async let second = Self.ask(.GET, claim + "?wait=5", secret: secret)
            let answers = try await [first, second]
            #expect(answers.map(\.status) == [200, 200])
        }
    }

    @Test func oddRequestsGetASentence() async throws {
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
                let answer = try await Self.ask(method, locks + path, body: body)
                #expect(answer.status == status, "\(method) \(path)")
                #expect(answer.answer?.error?.message.isEmpty == false, "\(method) \(path)")
            }
        }
    }

    @Test func theClientInPythonCountsRight() async throws {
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
    func itIsAsItsDescriptionSays() async throws {
        try await Example("lock-service").serving(["--port", "0", "--instances", "1"]) { instances in
            let result = try await Subprocess.run(
                .path(FilePath(Self.schemathesis.path)),
                arguments: ["run", (instances.first ?? "") + "/openapi.yaml", "--max-examples", "30", "--seed", "1"],
                // It leaves a folder behind where it runs.
                workingDirectory: FilePath(FileManager.default.temporaryDirectory.path),
                output: .string(limit: 1_000_000), error: .string(limit: 1_000_000))
            #expect(result.terminationStatus == .exited(0), "\(result.standardOutput)")
        }
    }
}
