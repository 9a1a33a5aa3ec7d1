/// The recent attempts of a job. Only the holder of the job's lock writes them, apart from an operator's stop.
///
/// They have their own znode, because version 0.3.0 would drop them from the job's record.
struct JobHistory: JobData {
    static let nodeName: String = ChildName.jobHistory
    static let capacity = 10

    private var format = Self.currentFormat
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
        // Deleting the record resets the job.
        guard let record else { return recordHolder == nil ? attempts : [] }
        var attempts = attempts
        if let index = attempts.lastIndex(where: { $0.holder == record.holder }) {
            attempts[index] = record
        } else if record.holder != recordHolder {
            attempts.append(record)
        }
        return attempts.suffix(Self.capacity)
    }
}
