/// The number that the server appends to a sequential znode, which is the number of children that its parent has had.
///
/// The parent's counter stops at `Int32.max`. From then on, each burst of creates gets that number, followed by the same
/// negative ones.
package struct SequenceNumber: Hashable, Sendable {
    let rawValue: Int32

    /// The number from which clients renew a path; see ``PathRenewal``.
    package static let renewalPoint: Int32 = 1 << 30

    init(rawValue: Int32) {
        self.rawValue = rawValue
    }

    /// Extracts the sequence number from a contender's name, or returns `nil` for any other name.
    init?(ofName name: String) {
        guard let number = ContenderName(name)?.sequence else { return nil }
        self = number
    }

    /// Whether a later znode can get the same or an earlier number, so that this one must never decide a grant.
    var mayRepeat: Bool { rawValue == .max || rawValue < 0 }

    var needsRenewal: Bool { rawValue >= Self.renewalPoint || rawValue < 0 }

    /// Returns whether this number comes before `other`. Negative numbers come last.
    func precedes(_ other: SequenceNumber) -> Bool { UInt32(bitPattern: rawValue) < UInt32(bitPattern: other.rawValue) }
}
