import _ZooKeeperMutex

/// Bounds the size of the ACL entries with which the leader replaces one `ACL.creator`: one for each identity of the session.
///
/// The leader logs a request with those entries. A server that cannot read that record cannot restart.
struct CreatorSize: Sendable {
    /// The limit on a request together with those entries. With their default settings, the servers can read a record of
    /// 2,097,150 bytes.
    static let recordLimit: Int = 2_090_000

    /// The bound for an ID that only the servers know. It covers a subject whose usual attributes, including an email
    /// address, all have their maximum lengths from RFC 5280, and is twice the longest principal with names from DNS.
    private static let unknownIDLength: Int = 1024
    /// The Base64 form of SHA-512, the longest hash that the servers can be configured to use.
    private static let longestHashLength: Int = 88

    /// The size of the identities that each connection gets from its handshakes.
    private var handshakeBytes: Int = 0
    private var credentials: Set<Credential> = []

    init(tls: TLS? = nil, sasl: SASL? = nil) {
        if let tls, !tls.certificateFile.isEmpty { handshakeBytes += Self.size(scheme: "x509") }
        if let sasl { handshakeBytes += Self.size(scheme: "sasl", idLength: sasl.user.map(Self.length)) }
    }

    mutating func add(_ credential: Credential) { credentials.insert(credential) }

    var bytes: Int {
        let known = credentials.reduce(handshakeBytes) { $0 + Self.size(of: $1) }
        // A proxy can present a certificate on behalf of a client that has no identity of its own.
        return known > 0 ? known : Self.size(scheme: "x509")
    }

    private static func size(of credential: Credential) -> Int {
        guard let login = credential.digestLogin else {
            return size(scheme: credential.scheme, idLength: max(credential.data.count, unknownIDLength))
        }
        return size(scheme: credential.scheme, idLength: length(of: login.user) + 1 + longestHashLength)
    }

    /// An entry also has its permissions and the lengths of both strings.
    private static func size(scheme: String, idLength: Int? = nil) -> Int {
        12 + scheme.utf8.count + (idLength ?? unknownIDLength)
    }

    /// A server that decodes with another character set turns each byte outside ASCII into up to three.
    private static func length(of user: String) -> Int { user.utf8.reduce(0) { $0 + ($1 < 0x80 ? 1 : 3) } }
}

extension Session {
    /// Records a credential that the session is about to present.
    func recordLogin(_ credential: Credential) {
        creatorSize.withLock { $0.add(credential) }
        anchors.withLock { $0.recordLogin() }
    }

    /// Returns the failure of a request that the leader would expand beyond ``CreatorSize/recordLimit``.
    func expansionFailure(of request: Request) -> RequestFailure? {
        let count = request.creatorEntryCount
        guard count > 0 else { return nil }
        let bytes = creatorSize.withLock { $0.bytes }
        let total = Int(request.bufferedSize) + request.operationCount * prefixLength + count * bytes
        guard total > CreatorSize.recordLimit else { return nil }
        return RequestFailure(
            .dataTooLarge,
            detail:
                "the servers replace each of the request's \(count) entries of ACL.creator with up to \(bytes) bytes of "
                + "this client's identities, and cannot read a record of \(total) bytes: "
                + "write fewer znodes in one request, or specify an identity, as with ACL.digest or ACL.x509")
    }
}

extension Request {
    fileprivate var operationCount: Int { if case .commit(let operations) = self { operations.count } else { 1 } }

    fileprivate var creatorEntryCount: Int {
        switch self {
        case .create(_, _, _, let acl), .setACL(_, let acl, _): return acl.creatorEntryCount
        case .commit(let operations):
            var count = 0
            for index in operations.indices {
                if case .create(_, _, _, let acl) = operations[index] { count += acl.creatorEntryCount }
            }
            return count
        case .get, .exists, .children, .getACL, .set, .delete, .sync, .removeWatches, .authenticate: return 0
        }
    }
}

extension [ACL] {
    fileprivate var creatorEntryCount: Int { self == .sharedOpen ? 0 : count { $0.scheme == ACL.creator.scheme } }
}
