/// Identifies the command of an attempt, so that two different jobs at one path can be reported. It never affects whether a
/// job runs.
package struct JobIdentity: Hashable, Sendable, Codable {
    /// The name of the command. An application of 0.8.0 stores its source file here.
    package let name: String
    /// A checksum of the command's arguments, or `nil` for an application. It is too short to reveal a secret in them.
    private let arguments: UInt16?

    package init(command: [String]) {
        name = String(command.first?.split(separator: "/").last ?? "").prefix(scalars: 128)
        // A job's arguments often contain the date or the time, whereas a short number may select another job.
        let words = command.dropFirst().flatMap { $0.split(separator: " ") }
        let bytes = words.map { $0.count(where: \.isNumber) < 4 ? String($0) : String($0.filter { !$0.isNumber }) }
            .joined(separator: " ").utf8
        arguments = bytes.reduce(0 as UInt16) { $0 &* 257 &+ UInt16($1) }
    }

    /// Returns the identity in `attempt` if that ran other work than `runner` does with this identity.
    func otherJob(in attempt: JobRecord, for runner: Owner) -> JobIdentity? {
        // An application and a command may share a job.
        guard let other = attempt.job, other.arguments != nil else { return nil }
        // One job can have other arguments on each machine. A common label allows that on one machine too.
        let hasCommonLabel = runner.label != name && runner.label != runner.host && runner.label == attempt.owner.label
        let comparesArguments = runner.host == attempt.owner.host && !hasCommonLabel
        let isAnotherJob = other.name != name || (comparesArguments && other.arguments != arguments)
        return isAnotherJob ? other : nil
    }
}
