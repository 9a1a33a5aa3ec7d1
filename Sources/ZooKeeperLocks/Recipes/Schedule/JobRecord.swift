import ZooKeeper

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The state of a scheduled job, stored as JSON in one persistent znode under the job's path. Times are milliseconds
/// since 1970.
///
/// `scheduled` never decreases, which is why a completed period cannot run again whatever the instances' clocks say.
struct JobRecord: Hashable, Sendable, Codable {
    enum Outcome: String, Codable { case running, succeeded, failed }

    static let nodeName = "schedule"
    private static let currentFormat = 1

    private var format = Self.currentFormat
    var scheduled: Int64
    var attempt: Int
    var outcome = Outcome.running
    var owner: Owner
    /// The name of the runner's znode in the job's queue.
    var holder: String
    var started: Int64
    var duration: Int64?
    var failure: String?
    var lastSuccess: Int64?

    /// Creates the record of an attempt that is starting.
    init(period: Int64, after previous: JobRecord?, owner: Owner, holder: String, started: Int64) {
        (scheduled, self.owner, self.holder, self.started) = (period, owner, holder, started)
        attempt = previous.flatMap { $0.scheduled == period ? $0.attempt + 1 : nil } ?? 1
        lastSuccess = previous?.lastSuccess
    }

    /// Decodes a record, or returns `nil` if `data` is empty.
    ///
    /// - Throws: `invalidArgument` for any other data, which must not be overwritten.
    init?(_ data: [UInt8], at node: NodePath) throws(ZooKeeperError) {
        struct Header: Decodable { var format: Int }
        guard !data.isEmpty else { return nil }
        let format = try? JSONDecoder().decode(Header.self, from: Data(data)).format
        guard format == Self.currentFormat, let record = try? JSONDecoder().decode(Self.self, from: Data(data)) else {
            throw ZooKeeperError(
                .invalidArgument, operation: "schedule", path: node,
                detail: format ?? 0 > Self.currentFormat
                    ? "the job's record has a newer format than this version can read; upgrade this client"
                    : "the znode contains unrecognized data and was not overwritten; delete it or use another path")
        }
        self = record
    }

    var data: [UInt8] {
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        // The record contains only strings and integers, so encoding cannot fail.
        return (try? encoder.encode(self)).map { [UInt8]($0) } ?? []
    }

    /// Returns whether another attempt may start for the period.
    func allowsAttempt(for period: Int64, maximumAttempts: Int) -> Bool {
        period > scheduled || period == scheduled && outcome != .succeeded && attempt < maximumAttempts
    }

    /// Returns a warning if the recorded period is more than one period ahead of `period`, which ordinary clock skew
    /// does not explain.
    func warning(ifAheadOf period: JobPeriod) -> String? {
        guard let end = period.end, scheduled > end else { return nil }
        return "the job does not run, because it has already run for a period that starts in "
            + "\((Date(milliseconds: scheduled).milliseconds - period.start) / 1000) s or less; check the clocks of its "
            + "instances, and delete the znode '\(Self.nodeName)' under the job's path to run it sooner"
    }

    /// Returns the record of this attempt after its body has ended.
    func finished(after duration: Duration, failure: String?) -> JobRecord {
        var record = self
        record.duration = duration.milliseconds
        record.outcome = failure == nil ? .succeeded : .failed
        record.failure = failure.map { String(String.UnicodeScalarView($0.unicodeScalars.prefix(1024))) }
        if failure == nil { record.lastSuccess = scheduled }
        return record
    }
}
