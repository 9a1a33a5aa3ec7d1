import ZooKeeper

/// One result of `zklock doctor`. Warnings and failures include advice.
enum Finding: Hashable, Sendable {
    case good(String)
    /// A warning, which does not affect the exit status.
    case odd(String, String)
    case bad(String, String)

    var text: String {
        switch self {
        case .good(let text): "ok   \(text.plain)\n"
        case .odd(let text, let advice): "hmm  \(text.plain)\n     → \(advice.plain)\n"
        case .bad(let text, let advice): "BAD  \(text.plain)\n     → \(advice.plain)\n"
        }
    }
}

/// Prints each finding immediately.
struct Findings {
    private(set) var areGood = true

    mutating func add(_ finding: Finding) {
        if case .bad = finding { areGood = false }
        Zklock.show(finding.text)
    }

    mutating func good(_ text: String) { add(.good(text)) }

    mutating func odd(_ text: String, _ advice: String) { add(.odd(text, advice)) }

    mutating func bad(_ text: String, _ advice: String) { add(.bad(text, advice)) }
}
