import _ZooKeeperMutex

/// Creates the containers of recipes so that they do not accumulate on the servers.
extension Session {
    /// The name of a child that exists only within a transaction.
    package static let transientChildName: String = "_t_"
    private static let maximumAttempts: Int = 3

    /// Creates a container with a ``PathMark``, and directly behind it a child that is deleted again at once.
    ///
    /// Servers before 3.10 never delete a container that has had no child, and a call can end at any time. One
    /// transaction would be safer, but the C client cannot create a container in it. The child uses the sequence number 0.
    ///
    /// - Parameter data: Data that begins with the mark, or none.
    package func createContainer(
        _ path: NodePath, data: [UInt8], acl: [ACL], deadline: RequestDeadline,
        owner: (any RequestOwner)? = nil,
        handler: @escaping @Sendable (Result<CreatedContainer, RequestFailure>) -> Void
    ) {
        let creation = Request.create(path, data: data.isEmpty ? PathMark.blank : data, mode: .container, acl: acl)
        submitAll([creation, Self.firstUse(of: path)], deadline: deadline, owner: owner) { [self] results in
            let container = results[0].flatMap { reply -> Result<CreatedContainer, RequestFailure> in
                guard case .created(_, let stat) = reply else {
                    return .failure(RequestFailure(.internalInconsistency))
                }
                return .success(CreatedContainer(path: path, czxid: stat.czxid))
            }
            if case .success = container, case .failure(let failure)? = results.last, failure.code == .quotaExceeded {
                // The container cannot get any child, and would keep its share of the quota indefinitely.
                let quotaFailure = RequestFailure(.quotaExceeded, detail: failure.detail)
                return submit(.delete(path, version: 0), deadline: deadline) { _ in handler(.failure(quotaFailure)) }
            }
            if results[0].mayHaveSucceeded, results.contains(where: \.failedTemporarily) { giveChild(to: path) }
            handler(container)
        }
    }

    private static func firstUse(of container: NodePath) -> Request {
        .commit(Placeholder.operations(at: container.appending(unchecked: transientChildName)))
    }

    /// Creates and deletes a child of a new container whose first one has failed, even if the call has ended.
    private func giveChild(to container: NodePath, attempt: Int = 1) {
        submit(Self.firstUse(of: container), deadline: .keepingPlace(after: timeout)) { [self] result in
            guard result.failedTemporarily, attempt < Self.maximumAttempts else { return }
            giveChild(to: container, attempt: attempt + 1)
        }
    }

    /// Records that the call which created these containers has ended, and deletes older ones if there are many.
    ///
    /// Deleting an empty container is always safe, because the servers may do so at any time. After a failure, they will.
    ///
    /// - Parameter containers: The containers in the order of their creation.
    package func retire(_ containers: [CreatedContainer]) {
        let due = retiredContainers.withLock { $0.add(containers.reversed()) }
        guard !due.isEmpty else { return }
        submitAll(due.map { .exists($0.path, watch: nil) }, deadline: .firm(after: timeout)) { [self] results in
            submitAll(RetiredContainers.deletions(of: due, after: results), deadline: .firm(after: timeout)) { _ in }
        }
    }
}

extension RequestResult {
    fileprivate var failedTemporarily: Bool {
        if case .failure(let failure) = self { failure.code.isTransient } else { false }
    }

    fileprivate var mayHaveSucceeded: Bool {
        if case .failure(let failure) = self { failure.outcomeIsUnknown } else { true }
    }
}
