/// The order in which the C client gets requests, so that a credential is always sent alone.
///
/// The C client (3.8.0) puts the packet of a credential ahead of everything that it has not sent yet. If only a part of
/// a large request was sent, the server reads the credential as the rest of that request. So a credential waits until
/// all requests are answered, and later requests wait until the credential is answered.
struct SendOrder {
    /// The requests that wait, in order. Thousands may wait for a credential, and a slice loses its first element without
    /// moving the others.
    private(set) var held: ArraySlice<(request: Request, id: RequestID)> = []
    private var isCredentialUnderway = false

    /// Returns whether the request may be handed over. If not, it is kept for ``next(unanswered:)``.
    ///
    /// - Parameter unanswered: how many requests the C client has.
    mutating func admits(_ request: Request, _ id: RequestID, unanswered: Int) -> Bool {
        if held.isEmpty, mayGo(request, unanswered) { return true }
        held.append((request, id))
        return false
    }

    /// Returns the next request whose turn has come.
    mutating func next(unanswered: Int) -> (request: Request, id: RequestID)? {
        guard let first = held.first, mayGo(first.request, unanswered) else { return nil }
        held = held.dropFirst()
        // An empty slice would keep the memory of all.
        if held.isEmpty { held = [] }
        return first
    }

    private mutating func mayGo(_ request: Request, _ unanswered: Int) -> Bool {
        if unanswered == 0 { isCredentialUnderway = false }
        guard request.isCredential else { return !isCredentialUnderway }
        guard unanswered == 0 else { return false }
        isCredentialUnderway = true
        return true
    }
}

extension Request {
    fileprivate var isCredential: Bool { if case .authenticate = self { true } else { false } }
}
