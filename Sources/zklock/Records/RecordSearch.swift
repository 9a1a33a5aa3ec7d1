import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// Finds the batch items and results among the znodes that `zklock ls` visits, and reads them.
struct RecordSearch {
    /// The records of one kind. JSON is printed as it arrives, because all values together can be very large.
    struct Listing: Sendable {
        private(set) var count: Int = 0
        private let json: Bool
        private let limit: Int
        private var rows: [[String]]
        private(set) var isTruncated: Bool = false
        /// The number of znodes that look like such a record.
        let candidates: Int

        fileprivate init(_ heading: [String], json: Bool, limit: Int, candidates: Int) {
            rows = [heading]
            self.json = json
            self.limit = limit
            self.candidates = candidates
        }

        var table: String { rows.count > 1 ? QueueText.aligned(rows) : "" }

        /// Returns whether to continue.
        fileprivate mutating func add(_ row: @autoclosure () -> [String], _ line: @autoclosure () -> JSONLine) -> Bool {
            isTruncated = count == limit
            guard !isTruncated else { return false }
            count += 1
            if json { return Zklock.writeOutput(line().text + "\n") }
            rows.append(row())
            return true
        }
    }

    private let root: NodePath
    private var rootExists: Bool = false
    private var batches: Set<NodePath> = []
    private var results: [VisitedZnode] = []

    init(under root: NodePath) { self.root = root }

    mutating func add(_ znode: VisitedZnode) {
        rootExists = true
        if znode.mayBeResult { results.append(znode) }
        if znode.stat.numChildren > 0, let batch = StoredClaims.recipe(of: znode.path) { batches.insert(batch) }
    }

    /// - Parameter item: The item that the last component of the path stands for, if it was given as a key.
    func claims(item: String?, json: Bool, limit: Int, _ client: ZooKeeperClient) async throws -> Listing {
        let claims: StoredClaims
        // An item has no znode directly under its batch's path, although it can have the name of one.
        if let parent = root.parent, !rootExists || (item != nil && batches.isSubset(of: [parent])) {
            claims = try await StoredClaims(item: item ?? String(root.name), at: parent, client: client)
        } else {
            claims = try await StoredClaims(at: batches, client: client)
        }
        var listing = Listing(RecordText.claimHeading, json: json, limit: limit, candidates: claims.count)
        try await claims.read { listing.add(RecordText.row($1, at: $0), RecordText.line($1, at: $0)) }
        return listing
    }

    /// Lists the newest results first.
    func results(json: Bool, limit: Int, _ client: ZooKeeperClient) async throws -> Listing {
        var listing = Listing(RecordText.resultHeading, json: json, limit: limit, candidates: results.count)
        try await client.readResults(in: results.sorted { $0.stat.mzxid > $1.stat.mzxid }) {
            listing.add(RecordText.row($0), RecordText.line($0, at: $0.path))
        }
        return listing
    }
}
