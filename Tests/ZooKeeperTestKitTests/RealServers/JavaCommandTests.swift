import Testing

@testable import ZooKeeperTestKit

@Suite struct JavaCommandTests {
    @Test func `JVM files stay in the server's directory and the caller's options take precedence`() throws {
        let all = FileQueries(exists: { _ in true }, isExecutable: { $0 == "/jre/java" })
        let installation = try ServerInstallation(environment: ["PATH": "/jre"], files: all)
        let files = ServerFiles(environment: ["TMPDIR": "/somewhere//"])
        var configuration = TestServer.Configuration()
        configuration.containerCheckInterval = .milliseconds(250)
        configuration.jvmOptions = ["-Xmx64m"]
        let words = JavaCommand(installation, configuration, files: files).words

        #expect(files.directory.hasPrefix("/somewhere/zookeeper-testkit-"))
        for (parent, start) in [("/a//b/", "/a/b/zoo"), ("/", "/zoo"), ("x", "/")] {
            let directory = ServerFiles(environment: ["TMPDIR": parent]).directory
            #expect(directory.hasPrefix(start) && !directory.contains("//"), "\(directory)")
        }
        #expect(words.first == "/jre/java")
        #expect(words.last == files.directory + "/zoo.cfg")
        #expect(words.contains("-Dznode.container.checkIntervalMs=250"))
        #expect(words.contains("-Djava.io.tmpdir=" + files.directory))
        let own = try #require(words.firstIndex(of: "-Xmx256m"))
        let callers = try #require(words.firstIndex(of: "-Xmx64m"))
        #expect(own < callers)
        #expect(words.contains("-XX:+UseSerialGC"))
        // The JVM accepts only one collector.
        configuration.jvmOptions = ["-XX:+UseG1GC"]
        #expect(!JavaCommand(installation, configuration, files: files).words.contains("-XX:+UseSerialGC"))
    }
}
