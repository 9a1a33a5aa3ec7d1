#if ConfigurationSupport
import Configuration
import Foundation
import TestSupport
import Testing
import ZooKeeper

/// Checks the manual's table of configuration keys against the reader.
@Suite struct ConfigurationTableTests {
    private struct Row {
        var key: String
        var variable: String
        /// The default, if the table gives it as a value.
        var defaultValue: String?
    }

    private struct Reporter: AccessReporter {
        let keys = Recorder<String>()
        let foundKeys = Recorder<String>()

        func report(_ event: AccessEvent) {
            let key = event.metadata.key.components.dropFirst().joined(separator: ".")
            keys.append(key)
            if (try? event.result.get()) != nil { foundKeys.append(key) }
        }
    }

    /// The reader accesses these keys only to reject them.
    private let rejectedKeys: Set = ["tls", "sasl", "behavior.version"]
    private let rows: [Row]

    init() throws {
        let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
        let path = "/\(root)/Sources/ZooKeeperLocks/ZooKeeperLocks.docc/Configuration.md"
        let lines = try String(contentsOfFile: path, encoding: .utf8).split(separator: "\n")
        rows = lines.compactMap { line in
            guard let match = line.firstMatch(of: /^\| `(\S+)` \| `(ZOOKEEPER_\w+)` \| (?:`(\S+)` \|)?/) else {
                return nil
            }
            return Row(key: String(match.1), variable: String(match.2), defaultValue: match.3.map { String($0) })
        }
    }

    private func reader(_ variables: [String: String], reporter: Reporter = Reporter()) -> ConfigReader {
        let all = ["ZOOKEEPER_SERVERS": "zk1"].merging(variables) { $1 }
        let provider = EnvironmentVariablesProvider(environmentVariables: all)
        return ConfigReader(provider: provider, accessReporter: reporter).scoped(to: "zookeeper")
    }

    @Test func tableListsExactlyTheKeysThatAreRead() throws {
        let reporter = Reporter()
        _ = try ZooKeeperClient.Configuration(config: reader([:], reporter: reporter))
        #expect(rows.map(\.key).sorted() == Set(reporter.keys.all).subtracting(rejectedKeys).sorted())
    }

    @Test func eachVariableSetsItsKey() {
        for row in rows {
            let reporter = Reporter()
            _ = try? ZooKeeperClient.Configuration(config: reader([row.variable: "1"], reporter: reporter))
            #expect(reporter.foundKeys.all.contains(row.key), "\(row.variable)")
        }
    }

    @Test func settingADocumentedDefaultChangesNothing() throws {
        // These settings make the session file, TLS and Kerberos part of the configuration.
        let base = [
            "ZOOKEEPER_SESSION_FILE": "/run/session", "ZOOKEEPER_TLS_ENABLED": "true",
            "ZOOKEEPER_SASL_MECHANISM": "kerberos",
        ]
        func settings(_ variables: [String: String]) throws -> [AnyHashable] {
            let read = try ZooKeeperClient.Configuration(config: reader(base.merging(variables) { $1 }))
            return [
                read.followsReconfiguration, read.sessionTimeout, read.requestTimeout, read.connectTimeout,
                read.maximumEphemeralBytes, read.sessionFile, read.tls, read.sasl,
            ]
        }
        #expect(rows.contains { $0.defaultValue != nil })
        for row in rows {
            guard let value = row.defaultValue else { continue }
            #expect(try settings([row.variable: value]) == settings([:]), "\(row.key)")
        }
    }
}
#endif
