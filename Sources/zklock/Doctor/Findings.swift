import ZooKeeper

/// One result of `zklock doctor`. Warnings and failures include advice.
enum Finding: Hashable, Sendable {
    case ok(String)
    /// A warning, which does not affect the exit status.
    case warning(String, String)
    case failure(String, String)

    var text: String {
        switch self {
        case .ok(let text): "ok   \(text.sanitized)\n"
        case .warning(let text, let advice): "hmm  \(text.sanitized)\n     → \(advice.sanitized)\n"
        case .failure(let text, let advice): "BAD  \(text.sanitized)\n     → \(advice.sanitized)\n"
        }
    }
}

/// Prints each finding immediately.
struct Findings {
    private(set) var passed = true

    mutating func add(_ finding: Finding) {
        if case .failure = finding { passed = false }
        Zklock.writeOutput(finding.text)
    }

    mutating func ok(_ text: String) { add(.ok(text)) }

    mutating func warning(_ text: String, _ advice: String) { add(.warning(text, advice)) }

    mutating func failure(_ text: String, _ advice: String) { add(.failure(text, advice)) }
}
