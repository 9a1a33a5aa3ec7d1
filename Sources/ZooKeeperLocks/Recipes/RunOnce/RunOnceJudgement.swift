import ZooKeeper

/// The znode of a result, as it was read.
struct RunOnceView: Hashable, Sendable {
    var record: RunOnceRecord?
    /// The write that produced this data.
    var moment: ServerClock.Moment
    var version: Int32
    /// Whether the znode has data of another program.
    var isForeign = false

    /// The view if there is no such znode.
    static let nothing = RunOnceView(record: nil, moment: .init(zxid: 0, time: 0), version: -1)

    var exists: Bool { version >= 0 }
    /// The transaction that wrote the data.
    var zxid: Int64 { moment.zxid }

    init(record: RunOnceRecord?, moment: ServerClock.Moment, version: Int32) {
        self.record = record
        self.moment = moment
        self.version = version
    }

    init(_ data: [UInt8], _ stat: Stat) {
        self.init(
            record: RunOnceRecord(data), moment: .init(zxid: stat.mzxid, time: stat.mtime), version: stat.version)
        isForeign = record == nil && !RunOnceRecord.mayReplace(data)
    }
}

/// Decides what a caller does with the result that it finds.
struct RunOnceJudgement: Sendable {
    enum Verdict: Hashable, Sendable {
        case value([UInt8])
        /// The failure of a computation that ended while the caller waited.
        case failure(String, by: Owner?)
        /// There is no valid result: the holder of the lock computes one.
        case compute
    }

    /// How long a result is valid; `nil` for as long as it is there.
    var timeToLive: Duration?
    /// The transaction that wrote what the caller saw first. Failures up to then were meant for earlier callers.
    var baseline: Int64

    /// - Parameter isOver: Whether the time to live has passed. It matters only if ``dependsOnTime(_:)`` returns
    ///   `true`.
    func verdict(on view: RunOnceView, isOver: Bool) -> Verdict {
        switch view.record?.kind {
        case .value(let bytes): isOver && dependsOnTime(view) ? .compute : .value(bytes)
        case .failure(let description) where view.zxid > baseline: .failure(description, by: view.record?.owner)
        case .failure, .invalidated, nil: .compute
        }
    }

    /// Whether the verdict depends on the age of the result. A caller that waited for a result takes it, however short
    /// its time to live is.
    func dependsOnTime(_ view: RunOnceView) -> Bool {
        guard case .value = view.record?.kind else { return false }
        return timeToLive != nil && view.zxid <= baseline
    }
}
