import Foundation
import Testing

/// SwiftPM resolves the newest version of each dependency, so no build notices a lower bound that is too low.
@Suite struct ManifestTests {
    @Test(arguments: [
        (package: "swift-log", version: [1, 11, 0], api: "LogEvent"),
        (package: "swift-distributed-tracing", version: [1, 3, 0], api: "InMemoryTracing"),
        (package: "swift-metrics", version: [2, 10, 1], api: "a task-local MetricsSystem.factory"),
    ])
    func lowerBoundProvidesTheAPIInUse(package: String, version: [Int], api: String) throws {
        let root = #filePath.split(separator: "/").dropLast(3).joined(separator: "/")
        let manifest = try String(contentsOfFile: "/\(root)/Package.swift", encoding: .utf8)
        let declaration = try #require(manifest.firstRange(of: "/\(package)\", from: \""))
        let bound = manifest[declaration.upperBound...].prefix { $0 != "\"" }.split(separator: ".").compactMap {
            Int($0)
        }
        #expect(!bound.lexicographicallyPrecedes(version), "\(package) needs \(version) for \(api)")
    }

    /// Target names must be unique in an application's whole package graph.
    @Test func modulesAreNamedAfterThePackage() throws {
        let root = #filePath.split(separator: "/").dropLast(3).joined(separator: "/")
        let entries = try FileManager.default.contentsOfDirectory(atPath: "/\(root)/Sources")
        #expect(entries.filter { !$0.contains("ZooKeeper") && !$0.contains(".") } == ["zklock"])
    }
}
