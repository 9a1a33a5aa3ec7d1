import TestSupport
import Testing
import ZooKeeper
import ZooKeeperLocks

/// The items of batch claims and the results of `RunOnce`.
@Suite(.startsServers) struct ZklockRecordTests {
    @Test func itemsAreListedWithTheirOwners() async throws {
        try await withZklock { zklock, client in
            let rows = try client.batchClaim("/rows", options: .init(label: "worker-3"))
            let batch = try await rows.claim(["a", "eu/7", "claims"], upTo: 3)
            await batch.release("a", cleanly: false)
            #expect(try await zklock.check("ls", prints: "eu/7    held", "a       unfinished", "worker-3").error == "")
            for item in ["eu/7", "claims"] {
                let one = try await zklock.check(
                    "ls --claims --json --key \(item) /rows", prints: #""\#(item)","held":true"#)
                #expect(one.output.split(separator: "\n").count == 1)
            }
            try await zklock.check("ls --claims --key b /rows", prints: "found no held")
            for command in ["revoke", "revoke --token 1", "break --token 1"] {
                try await zklock.check("\(command) --key eu/7 /rows", status: 125, prints: "batch claim", "worker-3")
            }
            try await zklock.check("revoke --key a /rows", prints: "is free")
            try await zklock.check("test --key eu/7 /rows", status: 1, prints: "batch claim")
            try await zklock.check("test /rows", status: 1, prints: "ls --claims")
            #expect(try await !zklock.check("usage --json /rows", prints: #""items":3"#).output.contains("attempts"))
            #expect(try await zklock.check("ls --json").output == "")
            await batch.release()
        }
    }

    @Test func resultIsShownSafelyAndInvalidated() async throws {
        try await withZklock { zklock, client in
            let once = try client.runOnce(NodePath("/pay").appending(key: "eu/17"), options: .init(label: "till"))
            _ = try await once.value { _ in
                try await zklock.check("result show --key eu/17 /pay", status: 1, prints: "Computing:", "till")
                return Array("paid\u{1b}[2J".utf8)
            }
            for command in ["ls", "result show --key eu/17"] {
                try await zklock.check("\(command) /pay", prints: "key: eu/17", "stored", "till", "paid?[2J")
            }
            try await zklock.check("result show --json \(once.path)", prints: #""value":"paid\u001b[2J""#)
            try await zklock.check("result invalidate --by operator \(once.path)", prints: "till")
            try await zklock.check("result show \(once.path)", status: 1, prints: "invalidated", "operator")
            #expect(try await once.value { _ in [255] } == [255])
            try await zklock.check("ls --results --json", prints: #""valueBase64":"/w==""#)
        }
    }

    @Test func startedWorkIsShownWithoutItsFingerprint() async throws {
        try await withZklock { zklock, client in
            var options = RunOnce.Options(label: "till\u{1b}")
            options.fingerprint = "secret"
            _ = try? await client.runOnce("/pay/1", options: options).run { _ in throw CancellationError() }
            let outputs = [
                try await zklock.check("result show /pay/1", status: 1, prints: "started", "till?").output,
                try await zklock.check("ls --results --json", prints: #""state":"started""#).output,
            ]
            #expect(!outputs.contains { $0.contains("secret") || $0.contains("c2VjcmV0") })
            try await zklock.check("result remove --force --older-than 0s /pay", prints: "/pay: 1")
        }
    }

    @Test func storedResultShowsWhetherItHasAFingerprint() async throws {
        try await withZklock { zklock, client in
            var options = RunOnce.Options()
            options.fingerprint = "secret"
            try await client.runOnce("/pay/1", options: options).run { _ in }
            try await client.runOnce("/pay/2").run { _ in }
            let page = try await zklock.check("result show /pay/1", prints: "stored", "a fingerprint is set").output
            #expect(!page.contains("secret") && !page.contains("c2VjcmV0"))
            #expect(try await !zklock.check("result show /pay/2").output.contains("fingerprint"))

            try await client.runOnce("/pay/1").invalidate()
            #expect(try await !zklock.check("result show /pay/1", status: 1).output.contains("fingerprint"))
        }
    }

    @Test func otherDataIsNeitherListedNorChanged() async throws {
        try await withZklock { zklock, client in
            for path in ["/app/result", "/app/attempts/a"] { try await client.createIfMissing(path, data: [1]) }
            #expect(try await zklock.check("ls").output == "")
            try await zklock.check("result invalidate /app", status: 125, prints: "unrecognized data")
            try await zklock.check("result invalidate /app/attempts", status: 1, prints: "no result")
            #expect(try await client.get("/app/result").data == [1])
            #expect(try await client.children("/app/attempts") == ["a"])
        }
    }

    @Test func manyResultsAreCountedAndRemoved() async throws {
        try await withZklock { zklock, client in
            for number in 1...45 { try await client.runOnce("/pay/\(number)").run { _ in } }
            try await zklock.check("ls", prints: "/pay/45", "showing 40 of 45 results")
            #expect(try await zklock.check("ls --results").output.split(separator: "\n").count == 46)
            try await zklock.check("usage --json", prints: #""path":"/pay","#, #""results":45"#)
            try await zklock.check("result remove --older-than 7 /pay", status: 64, prints: "unit")
            try await zklock.check("result remove --older-than 1d /pay", prints: "/pay: 0")
            try await zklock.check("result remove --force --older-than 0s /pay", prints: "/pay: 45")
        }
    }
}
