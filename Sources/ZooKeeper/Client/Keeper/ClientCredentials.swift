/// The credentials of a client, across its sessions.
struct ClientCredentials: Sendable {
    /// The credentials that each new session presents before any other request.
    private(set) var permanent: [Credential]
    /// The credentials that the servers have accepted individually.
    private(set) var accepted: [Credential] = []
    /// The credentials that calls of `authenticate` are trying to present.
    private(set) var offered: [Credential] = []

    init(_ configured: [Credential]) { permanent = configured }

    /// Makes new sessions present `credential` while the servers require authentication, until ``withdraw(_:)`` is
    /// called.
    ///
    /// Such servers reject a session on its first request, before a call of `authenticate` could take effect.
    mutating func offer(_ credential: Credential) { offered.append(credential) }

    mutating func withdraw(_ credential: Credential) {
        if let index = offered.firstIndex(of: credential) { offered.remove(at: index) }
    }

    mutating func accept(_ credential: Credential) {
        if !permanent.contains(credential) { permanent.append(credential) }
        if !accepted.contains(credential) { accepted.append(credential) }
    }

    mutating func forgetAcceptance() { accepted = [] }
}
