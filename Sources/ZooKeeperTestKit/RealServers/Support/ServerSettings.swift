#if Tools && canImport(Glibc)
import ZooKeeper

/// The text of a server's `zoo.cfg`, a Java properties file.
struct ServerSettings: Sendable, Equatable {
    private var values: [String: String]

    /// - Parameters:
    ///   - configuration: The test's configuration. Its `additionalSettings` override everything else.
    ///   - membership: The server's membership in an ensemble, if any.
    ///   - security: The server's TLS and SASL settings.
    ///   - port: The client port, on 127.0.0.1.
    ///   - dataDirectory: The directory for snapshots and transaction logs.
    init(
        _ configuration: TestServer.Configuration,
        _ membership: QuorumMembership? = nil,
        _ security: ServerSecurity = .init(),
        port: Int,
        dataDirectory: String
    ) {
        let portKey = security.certificates == nil ? "clientPort" : "secureClientPort"
        values = [
            "tickTime": String(configuration.tickTime.milliseconds),
            "dataDir": dataDirectory,
            portKey: String(port),
            // Keep the server unreachable from other machines.
            portKey + "Address": "127.0.0.1",
            "maxClientCnxns": String(configuration.maxClientConnections),
            // The HTTP admin server would need its own port and would slow down startup.
            "admin.enableServer": "false",
            "4lw.commands.whitelist": "*",
            // Test data does not need to survive a power failure, so skip fsync.
            "forceSync": "no",
            "extendedTypesEnabled": String(configuration.extendedTypes),
        ]
        values.merge(security.settings) { _, secure in secure }
        values.merge(membership?.settings ?? [:]) { _, quorum in quorum }
        values.merge(configuration.additionalSettings) { _, additional in additional }
    }

    /// The file contents, with one line per setting, sorted by name.
    var text: String {
        values.sorted { $0.key < $1.key }
            .map { "\(Self.escaped($0.key))=\(Self.escaped($0.value))\n" }
            .joined()
    }

    /// Escapes text for a properties file, which Java reads as Latin-1 with backslash as the escape character.
    private static func escaped(_ text: String) -> String {
        var result = ""
        for unit in text.utf16 {
            switch unit {
            case UInt16(UInt8(ascii: "\\")): result += "\\\\"
            case UInt16(UInt8(ascii: "=")): result += "\\="
            case 0x20...0x7e: result.unicodeScalars.append(Unicode.Scalar(UInt8(unit)))
            default:
                let digits = String(unit, radix: 16)
                result += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
            }
        }
        return result
    }
}
#endif
