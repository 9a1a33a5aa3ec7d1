import FoundationEssentials
import Testing

@testable import ZooKeeperTestKit

@Suite struct ServerFilesTests {
    private func tail(ofLog lines: [String]) throws -> [String] {
        let files = ServerFiles(environment: [:])
        try FileManager.default.createDirectory(atPath: files.directory, withIntermediateDirectories: false)
        defer { try? FileManager.default.removeItem(atPath: files.directory) }
        try ServerFiles.write(lines.map { $0 + "\n" }.joined(), to: files.log)
        return files.logTail().split(separator: "\n").map(String.init)
    }

    @Test func logTailHasTheLastThirtyLines() throws {
        let lines = (1...100).map { "line \($0)" }
        #expect(try tail(ofLog: lines) == lines.suffix(30))
    }

    /// A server that does not become ready logs up to 6,000 probes before its start times out.
    @Test func readinessProbesDoNotDisplaceTheCauseOfAFailedStart() throws {
        let probes = (1...6000).map {
            "12:26:50.833 [NIOWorkerThread-2] INFO NIOServerCnxn - Processing srvr command from /127.0.0.1:\($0)"
        }
        let lines = ["LOOKING", probes[0], probes[1], "FOLLOWING"] + probes
        #expect(try tail(ofLog: lines) == ["LOOKING", probes[1], "FOLLOWING", probes[5999]])
    }
}
