#if Tools && canImport(Glibc)
import ZooKeeper

/// The command line that starts a server.
struct JavaCommand: Sendable, Equatable {
    /// The executable and its arguments.
    let words: [String]

    /// - Parameter archive: The path of a class data sharing archive; see ``ClassArchives``.
    init(
        _ installation: ServerInstallation, _ configuration: TestServer.Configuration,
        _ security: ServerSecurity = .init(), files: ServerFiles, archive: String? = nil
    ) {
        let options = [
            // A test server runs for only seconds, so the C2 compiler and parallel collectors would just waste time.
            "-XX:TieredStopAtLevel=1", "-Xshare:auto", "-Xmx256m",
            // Keep all files that the JVM writes in the server's directory, which is removed afterwards.
            "-XX:-UsePerfData", "-Djava.io.tmpdir=\(files.directory)", "-XX:ErrorFile=\(files.directory)/jvm-error.log",
            // The container check interval is a system property; `zoo.cfg` has no key for it.
            "-Dznode.container.checkIntervalMs=\(configuration.containerCheckInterval.milliseconds)",
            "-Dorg.slf4j.simpleLogger.showDateTime=true",
            "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
            "-Dorg.slf4j.simpleLogger.showShortLogName=true",
            // By default, Log4j logs only errors, while logback logs several lines per request.
            "-Dlog4j2.level=INFO", "-Dlogback.configurationFile=\(files.logging)",
        ]
        // The JVM rejects a command line that selects two garbage collectors, regardless of their order.
        let specifiesCollector = configuration.jvmOptions.contains { $0.hasPrefix("-XX:+Use") && $0.hasSuffix("GC") }
        var words: [String] = [installation.java]
        if !specifiesCollector { words.append("-XX:+UseSerialGC") }
        words += options
        if let archive { words.append("-XX:SharedArchiveFile=\(archive)") }
        words += security.jvmOptions(files: files) + configuration.jvmOptions
        words += ["-cp", installation.classPath, "org.apache.zookeeper.server.quorum.QuorumPeerMain", files.settings]
        self.words = words
    }

    /// The logback configuration, which logs to standard output and omits the per-request lines.
    static let logback = """
        <configuration>
          <appender name="console" class="ch.qos.logback.core.ConsoleAppender">
            <encoder><pattern>%d{HH:mm:ss.SSS} [%thread] %level %logger{0} - %msg%n</pattern></encoder>
          </appender>
          <root level="INFO"><appender-ref ref="console"/></root>
        </configuration>

        """
}
#endif
