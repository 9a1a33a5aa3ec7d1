#if Tools && canImport(Glibc)
import Glibc

/// JVM class data sharing archives, for processes that start many servers. An archive reduces the CPU time of a server
/// start by a quarter.
///
/// The JVM writes an archive when a server shuts down gracefully. Once enough servers have been started to justify the
/// cost, an extra server is run just for that purpose. The archive is stored in its own directory, which is removed
/// when this process exits.
actor ClassArchives {
    static let shared = ClassArchives()

    private enum Archive {
        case notYetNeeded(starts: Int)
        case writing
        case written(String, Guardian)
        case unavailable
    }

    private var archives: [ServerInstallation: Archive] = [:]

    /// The number of starts after which the time saved outweighs the time needed to write an archive.
    private static let breakEvenStartCount = 8

    /// Returns the path of the archive for a server that is about to start, or `nil` if there is none yet.
    func archive(for installation: ServerInstallation) -> String? {
        switch archives[installation] ?? .notYetNeeded(starts: 0) {
        case .notYetNeeded(let starts) where starts < Self.breakEvenStartCount:
            archives[installation] = .notYetNeeded(starts: starts + 1)
            return nil
        case .notYetNeeded:
            archives[installation] = .writing
            Task { archives[installation] = await Self.writeArchive(for: installation) }
            return nil
        case .written(let file, _): return file
        case .writing, .unavailable: return nil
        }
    }

    private static func writeArchive(for installation: ServerInstallation) async -> Archive {
        var environment = ["ZOOKEEPER_JAVA": installation.java, "ZOOKEEPER_CLASSPATH": installation.classPath]
        environment["TMPDIR"] = EnvironmentVariables.current()["TMPDIR"]
        let directory = ServerFiles(environment: environment).directory
        // Errors are ignored, because servers still start without an archive, just more slowly.
        guard let guardian = try? await Guardian.start(directory: directory) else { return .unavailable }
        let file = directory + "/classes.jsa"
        var configuration = TestServer.Configuration()
        configuration.jvmOptions = ["-XX:ArchiveClassesAtExit=\(file)"]
        try? await TestServer.with(configuration, environment: environment) { await $0.stop() }
        if access(file, R_OK) == 0 { return .written(file, guardian) }
        await guardian.finish()
        return .unavailable
    }
}
#endif
