import FoundationEssentials

/// Determines how much simulation to run: a small sample in a debug build, where it is one test among many, and the
/// full set in a release build. Environment variables can request more; see Tests/README.md.
enum Budget {
    #if DEBUG
    static let isFull = false
    #else
    static let isFull = true
    #endif

    private static func variable(_ name: String) -> String? {
        let value = ProcessInfo.processInfo.environment[name]
        return value?.isEmpty == false ? value : nil
    }

    /// `SIMULATION_SEED`: runs a single schedule and prints its full trace.
    static var seed: UInt64? { variable("SIMULATION_SEED").flatMap { UInt64($0) } }
    /// `SIMULATION_PROFILE`: runs only this profile.
    static var profile: Profile? { variable("SIMULATION_PROFILE").flatMap { Profile(rawValue: $0) } }
    /// `SIMULATION_MUTATION`: runs only this mutation.
    static var mutation: Mutation? { variable("SIMULATION_MUTATION").flatMap { Mutation(rawValue: $0) } }
    /// `SIMULATION_CASE`: runs only the exhaustive cases whose titles start with this text.
    static var caseTitle: String? { variable("SIMULATION_CASE") }
    /// `SIMULATION_SEEDS=from..<to`
    static var seeds: Range<UInt64>? {
        guard let bounds = variable("SIMULATION_SEEDS")?.split(separator: "..<").compactMap({ UInt64($0) }),
            bounds.count == 2, bounds[0] < bounds[1]
        else { return nil }
        return bounds[0]..<bounds[1]
    }
    /// `SIMULATION_MINUTES`: the time limit for running a seed range, shared by all profiles.
    static var minutes: Int? { variable("SIMULATION_MINUTES").flatMap { Int($0) } }
}
