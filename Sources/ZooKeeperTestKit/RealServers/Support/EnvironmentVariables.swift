#if Tools && canImport(Glibc)
import Glibc

/// The environment variables that the test kit reads.
enum EnvironmentVariables {
    /// Returns their values, omitting variables that are unset or empty.
    static func current() -> [String: String] {
        var values: [String: String] = [:]
        for name in ["ZOOKEEPER_JAVA", "JAVA_HOME", "ZOOKEEPER_CLASSPATH", "PATH", "TMPDIR"] {
            if let value = getenv(name), value.pointee != 0 {
                values[name] = String(cString: value)
            }
        }
        return values
    }
}
#endif
