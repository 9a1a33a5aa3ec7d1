/// The recent attempts of a job. Only the holder of the job's lock writes them, apart from an operator's stop.
///
/// They have their own znode, because version 0.3.0 would drop them from the job's record.
struct JobHistory: JobData {
    static let nodeName: String = ChildName.jobHistory
    static let capacity = 10

    private(set) var format: Int = Self.currentFormat
    /// Oldest first.
    private var attempts: [JobRecord] = []
    /// The attempt that the job's record contained when the history was written.
    private var recordHolder: String?

    init(_ attempts: [JobRecord], record: JobRecord?) {
        self.attempts = attempts.suffix(Self.capacity).map { attempt in
            var attempt = attempt
            attempt.owner.label = attempt.owner.label?.prefix(scalars: 256)
            return attempt
        }
        recordHolder = record?.holder
    }

    var numbers: [Int64?] { attempts.flatMap(\.numbers) }

    func stop(of attempt: JobRecord) -> JobRecord.Stop? { attempts.last { $0.holder == attempt.holder }?.stop }

    /// Returns the attempts, oldest first, including one that version 0.3.0 has written only to the job's record.
    ///
    /// - Parameter record: The job's record, which must have been read after the history.
    func attempts(with record: JobRecord?) -> [JobRecord] {
        guard let record else {
            // Deleting the record resets the job, but a job with only requested attempts may never have had one.
            let isRecordDeleted = recordHolder != nil
            return isRecordDeleted ? [] : attempts
        }
        var attempts = attempts
        if let index = attempts.lastIndex(where: { $0.holder == record.holder }) {
            // The record was read later, so it is at least as recent.
            attempts[index] = record
        } else if record.holder != recordHolder {
            // The record has changed since the history was written, so its attempt is new, and not one that was dropped.
            attempts.append(record)
        }
        return attempts.suffix(Self.capacity)
    }
}
