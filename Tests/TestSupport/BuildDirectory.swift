#if os(Linux)
import FoundationEssentials

/// The directory that contains the running tests, whose name and layout depend on the build system.
package enum BuildDirectory {
    /// Returns the path of one of this package's executables, which are built next to the test program.
    package static func path(ofExecutable name: String) throws -> String {
        let tests = try FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/exe")
        return URL(filePath: tests).deletingLastPathComponent().appending(path: name).path(percentEncoded: false)
    }
}
#endif
