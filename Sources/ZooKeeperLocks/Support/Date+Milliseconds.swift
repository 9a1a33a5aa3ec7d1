#if canImport(FoundationEssentials)
package import FoundationEssentials
#else
package import Foundation
#endif

/// Units of time in milliseconds, in which jobs store and calculate their times.
enum Milliseconds {
    static let second: Int64 = 1000
    static let minute: Int64 = 60_000
    static let hour: Int64 = 3_600_000
    static let day: Int64 = 86_400_000
}

extension Date {
    package init(milliseconds: Int64) { self.init(timeIntervalSince1970: Double(milliseconds) / 1000) }

    /// The milliseconds since 1970, limited to about 30,000 years in either direction.
    package var milliseconds: Int64 {
        let value = (timeIntervalSince1970 * 1000).rounded()
        return value.isNaN ? 0 : Int64(max(-1e15, min(1e15, value)))
    }
}

extension Int64 {
    /// These milliseconds since 1970 as a UTC time, such as `2027-01-31T02:00:00Z`.
    package var timestamp: String { Date(milliseconds: Date(milliseconds: self).milliseconds).ISO8601Format() }
}
