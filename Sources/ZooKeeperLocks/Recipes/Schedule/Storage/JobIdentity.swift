/// Describes the command of an attempt, so that zklock can report that another command has taken a period. It never decides
/// whether a command runs.
package struct JobIdentity: Hashable, Sendable, Codable {
    /// The name of the program. An application of 0.8.0 stores its source file here.
    package let name: String
    /// A checksum of the working directory and the command. Versions up to 2.0.0 store others, which are not comparable.
    private let checksum: UInt16?
    /// Whether the user has specified the label of the attempt's owner.
    private let isLabelled: Bool?

    /// - Parameter invocation: The bytes of the working directory and of each word of the command, each followed by a zero.
    package init(program: String, invocation: some Sequence<UInt8>, isLabelled: Bool) {
        name = String(program.split(separator: "/").last ?? "").prefix(scalars: 128)
        // The remainder has no hidden state. It therefore reveals at most 16 bits about a secret in the arguments, however
        // many checksums with other dates are recorded.
        let prime: Int = 65_521
        checksum = UInt16(invocation.reduce(0) { ($0 * 257 + Int($1)) % prime })
        self.isLabelled = isLabelled
    }

    /// Returns the identity in `attempt` if that ran another command than this one, which `runner` would run.
    func otherCommand(in attempt: JobRecord, for runner: Owner) -> JobIdentity? {
        // An application, whose attempts have no checksum to compare, may share a job with a command.
        guard let other = attempt.job, other.checksum != nil else { return nil }
        // A label replaces the checksum. An unlabelled attempt matches any label, so a new one applies immediately.
        let hasOtherLabel = other.isLabelled == true && attempt.owner.label != runner.label
        let differs = isLabelled == true ? hasOtherLabel : other.checksum != checksum
        // One job can have other arguments and another label on each machine.
        let isComparable = attempt.owner.host == runner.host || other.name != name
        return differs && isComparable ? other : nil
    }
}
