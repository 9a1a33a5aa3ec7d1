#if NIOTransport

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The system's trust store, which `SSL_CERT_FILE` and `SSL_CERT_DIR` can replace. Two values differ if it has changed.
struct SystemAuthorities: Equatable, Sendable {
    private static let standardFiles = ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt"]

    let file: CertificateFile?
    let directories: [String]
    private let modificationDates: [Date?]

    /// Reads the file, which can block. Returns `nil` if the operating system verifies chains itself, as macOS does.
    init?() {
        let environment = ProcessInfo.processInfo.environment
        var files = environment["SSL_CERT_FILE"].map { [$0] } ?? []
        var directoryList = environment["SSL_CERT_DIR"] ?? ""
        let configuredPaths = files + directoryList.split(separator: ":").map(String.init)
        if !configuredPaths.contains(where: FileManager.default.isReadableFile) {
            #if canImport(Darwin)
            return nil
            #else
            // A variable that is set replaces its default, even if its paths are unreadable.
            let isFileVariableSet = !files.isEmpty
            files = isFileVariableSet ? [] : Self.standardFiles
            directoryList = environment["SSL_CERT_DIR"] ?? "/etc/ssl/certs"
            #endif
        }
        file = files.first(where: FileManager.default.isReadableFile).flatMap(Self.read)
        directories = directoryList.split(separator: ":").map(String.init)
        // The dates make this value differ from an earlier one if a directory has changed. With the suffix "/.", a
        // symbolic link yields the date of its target instead of its own.
        modificationDates = directories.map {
            (try? FileManager.default.attributesOfItem(atPath: $0 + "/."))?[.modificationDate] as? Date
        }
    }

    /// Reads the directories, which can block. As in OpenSSL, damaged files and those without a hashed name are ignored.
    func certificates() -> [EncodedCertificate] {
        let paths = directories.flatMap { directory in
            let names = (try? FileManager.default.contentsOfDirectory(atPath: directory)) ?? []
            return names.filter(Self.isHashedName).sorted().map { "\(directory)/\($0)" }
        }
        return ([file] + paths.map(Self.read)).flatMap { (try? $0?.certificates(password: "")) ?? [] }
    }

    private static func read(_ path: String) -> CertificateFile? {
        try? CertificateFile(path, role: "system's trust store")
    }

    private static func isHashedName(_ name: String) -> Bool {
        let parts = name.split(separator: ".")
        return parts.count == 2 && parts[0].count == 8 && parts[0].allSatisfy(\.isHexDigit) && UInt(parts[1]) != nil
    }
}
#endif
