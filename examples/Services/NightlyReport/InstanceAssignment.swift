import ExampleSupport

/// The configuration of one instance.
struct InstanceAssignment: Assignment {
    enum Job: Codable, Sendable {
        /// Obtain the report at the given time, in seconds since 1970.
        case report(due: Double)
        /// Run the given number of readers against the cache for the given time.
        case cache(readers: Int, seconds: Double, servesStale: Bool)
    }

    var environment: ExampleEnvironment
    /// The instance number, starting at 1.
    var number: Int
    var usesLock: Bool
    var job: Job
}

/// A message from an instance to its parent process.
enum Message: Codable, Sendable {
    /// The instance has started to compute the report itself.
    case begins
    /// The instance has obtained the report.
    case has(String)
    /// The number of reads, and the duration of the slowest one in seconds.
    case served(answers: Int, slowest: Double)
}
