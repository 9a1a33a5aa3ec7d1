#if Tools && canImport(Glibc)
/// The locations of Java and ZooKeeper's jars on this machine.
struct ServerInstallation: Sendable, Hashable {
    /// The `java` executable.
    let java: String
    /// The value for `java -cp`.
    let classPath: String

    /// The installation hint that every error about a missing installation includes.
    static let howToInstall = "Run `./zk-config/setup`, or `apt-get install default-jre-headless libzookeeper-java`."

    private static let jarDirectory = "/usr/share/java"

    /// Searches for the installation.
    ///
    /// - Parameters:
    ///   - environment: `ZOOKEEPER_JAVA` specifies the `java` executable. If it is unset, `JAVA_HOME/bin/java` is
    ///     tried, followed by `PATH`. `ZOOKEEPER_CLASSPATH` replaces the jars from Debian's `libzookeeper-java`
    ///     package. Both `ZOOKEEPER_` variables may be relative to the current directory.
    ///   - files: The file system operations, which tests can stub.
    /// - Throws: `javaMissing` or `jarsMissing`. The message lists the paths searched and the command to install what
    ///   is missing.
    init(environment: [String: String], files: FileQueries = .real) throws(TestKitError) {
        self.java = try Self.findJava(environment, files)
        self.classPath = try Self.findClassPath(environment, files)
    }

    private static func findJava(
        _ environment: [String: String],
        _ files: FileQueries
    ) throws(TestKitError) -> String {
        // Treat an invalid `ZOOKEEPER_JAVA` as an error, because falling back to another Java would hide the mistake.
        if let configured = environment["ZOOKEEPER_JAVA"] {
            guard files.isExecutable(configured) else {
                throw TestKitError(
                    .javaMissing,
                    "ZOOKEEPER_JAVA is \(configured), which is not an executable file. Fix or unset it. \(howToInstall)"
                )
            }
            // The path must be absolute, because the server has a different working directory.
            return files.absolute(configured)
        }
        var candidates: [String] = []
        if let home = environment["JAVA_HOME"] {
            candidates.append(home + "/bin/java")
        }
        for directory in (environment["PATH"] ?? "/usr/bin:/bin").split(separator: ":") where directory.hasPrefix("/") {
            candidates.append(directory + "/java")
        }
        for candidate in candidates where files.isExecutable(candidate) {
            return candidate
        }
        throw TestKitError(
            .javaMissing,
            "No Java runtime found; looked for \(candidates.joined(separator: ", ")). \(howToInstall) "
                + "To use another one, set ZOOKEEPER_JAVA=/path/to/java."
        )
    }

    private static func findClassPath(
        _ environment: [String: String],
        _ files: FileQueries
    ) throws(TestKitError) -> String {
        if let configured = environment["ZOOKEEPER_CLASSPATH"] {
            let entries = configured.split(separator: ":").map(String.init)
            // `java` itself expands "directory/*".
            for entry in entries where !files.exists(entry.hasSuffix("/*") ? String(entry.dropLast(2)) : entry) {
                throw TestKitError(
                    .jarsMissing,
                    "ZOOKEEPER_CLASSPATH contains \(entry), which does not exist. Fix or unset it. \(howToInstall)"
                )
            }
            return entries.map(files.absolute).joined(separator: ":")
        }
        // This jar's manifest lists all of its dependencies except a logging backend and the codec that TLS needs.
        let server = jarDirectory + "/zookeeper.jar"
        guard files.exists(server) else {
            throw TestKitError(
                .jarsMissing,
                "No ZooKeeper server found; looked for \(server). \(howToInstall) "
                    + "To use other jars, set ZOOKEEPER_CLASSPATH."
            )
        }
        let others = ["/slf4j-simple.jar", "/netty-codec.jar"].map { jarDirectory + $0 }.filter(files.exists)
        return ([server] + others).joined(separator: ":")
    }
}
#endif
