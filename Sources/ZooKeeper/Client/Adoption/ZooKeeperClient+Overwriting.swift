import _ZooKeeperMutex

/// Replaces the data or the ACL of znodes, and adopts those that a lock has created. Their data is a *mark*; see ``MarkedZnode``.
/// To *keep* such a container is to give it a ``KeeperChild``, so that the servers do not delete it with the new data.
extension ZooKeeperClient {
    /// Sends a `set`, a `setACL` or a transaction, and then keeps each marked znode that it has written to.
    ///
    /// A write erases the mark, so no later call could do that. The znodes are therefore kept even if this call is
    /// cancelled, or its outcome is unknown.
    ///
    /// - Parameters:
    ///   - acl: The ACL for a znode that the write adopts.
    ///   - recover: Receives the error of the write, and returns a reply if it finds that the write was executed.
    func overwrite(
        _ request: Request, adoptingWith acl: [ACL] = .sharedOpen,
        recover: (ZooKeeperError) async throws(ZooKeeperError) -> Reply? = { _ in nil }
    ) async throws(ZooKeeperError) -> Reply {
        var overwrites = Overwrite.all(in: request)
        guard !overwrites.isEmpty else { return try await perform(request) }
        let earlier = unsettledOverwrites.withLock { all in overwrites.compactMap { all[$0.path] } }
        guard !earlier.isEmpty || overwrites.contains(where: \.isLarge) else {
            return try await send(request, reading: overwrites, acl: acl, recover: recover)
        }
        if let error = request.validationError(prefixLength: keeper.directory.prefixLength) { throw error }
        return try await Self.withDeadline(requestDeadline.due.instant) { () async throws(ZooKeeperError) in
            // After an earlier write has lost its response, only the version may reveal a mark. Wait for that check,
            // because this write changes the version.
            for check in earlier { _ = await check.valueUnlessCancelled() }
            for large in overwrites.filter(\.isLarge) {
                if case .recipe = try await origin(of: large.path) { continue }
                overwrites.removeAll { $0.path == large.path }
            }
            return try await send(request, reading: overwrites, acl: acl, recover: recover)
        }
    }

    /// Sends the write directly behind a read of each znode, which shows whether it had a mark, and keeps those that did.
    private func send(
        _ request: Request, reading overwrites: [Overwrite], acl: [ACL],
        recover: (ZooKeeperError) async throws(ZooKeeperError) -> Reply?
    ) async throws(ZooKeeperError) -> Reply {
        var reads = ReadsAhead(overwrites.map(\.read))
        let reply: Reply
        do throws(ZooKeeperError) {
            reply = try await perform(request) { reads.send(in: $0, deadline: $1) }
        } catch {
            guard error.outcomeIsUnknown, reads.wereSent else { throw error }
            guard let recovered = try? await recover(error) else {
                _ = startKeeping(overwrites, after: reads, reply: nil, acl: acl)
                throw error
            }
            reply = recovered
        }
        if let results = reads.results.current,
            zip(overwrites, results).allSatisfy({ $0.finding(from: $1, reply).isOrdinary })
        {
            return reply
        }
        let outcome = await startKeeping(overwrites, after: reads, reply: reply, acl: acl).valueUnlessCancelled()
        guard let outcome else {
            throw ZooKeeperError(.cancelled, operation: request.operation, path: request.path).withUnknownOutcome
        }
        do throws(ZooKeeperError) {
            try outcome.get()
            return reply
        } catch {
            // The transaction has committed, and a definite error would say that none of its operations took effect.
            guard case .commit = request else { throw error }
            throw error.withUnknownOutcome
        }
    }

    /// Keeps the marked znodes in a task that outlasts the call, and reports the first failure. If `reply` is `nil`,
    /// the outcome of the write is unknown, and later writes to these znodes wait for the task.
    private func startKeeping(
        _ overwrites: [Overwrite], after reads: ReadsAhead, reply: Reply?, acl: [ACL]
    ) -> Promise<Result<Void, ZooKeeperError>> {
        let outcome = Promise<Result<Void, ZooKeeperError>>()
        let unsettled = reply == nil ? overwrites.map(\.path) : []
        unsettledOverwrites.withLock { for path in unsettled { $0[path] = outcome } }
        Task.detached { [self] in
            var firstError: ZooKeeperError?
            for (overwrite, result) in zip(overwrites, await reads.results.value()) {
                do throws(ZooKeeperError) {
                    let finding = overwrite.finding(from: result, reply)
                    try await keep(overwrite.path, finding, written: overwrite.stat(in: reply), acl: acl)
                } catch {
                    firstError = firstError ?? error
                }
            }
            unsettledOverwrites.withLock { for path in unsettled where $0[path] === outcome { $0[path] = nil } }
            outcome.resolve(firstError.map { .failure($0) } ?? .success(()))
        }
        return outcome
    }

    /// Keeps the znode if it had a mark or, when the `finding` is unknown, if its `Stat` suggests one. `written` is the
    /// `Stat` after the write, or `nil` if no reply has provided it, in which case this method reads it.
    private func keep(
        _ path: NodePath, _ finding: Overwrite.Finding, written: Stat?, acl: [ACL]
    ) async throws(ZooKeeperError) {
        guard !finding.isOrdinary else { return }
        var written = written
        if written == nil {
            try await sync(path)
            written = try await exists(path)
        }
        guard let written else { return }
        do throws(ZooKeeperError) {
            if case .marked(let znode) = finding {
                try await adopt(overwritten: znode, written, acl: acl)
            } else {
                guard Overwrite.mayHaveBeenMarked(written) else { return }
                _ = try await keep(path)
            }
        } catch  where error.code != .noNode {
            // Without the old data, nothing can undo the write.
            if case .unknown = finding { throw error.explainingAdoption(of: path).withUnknownOutcome }
            throw error.explainingAdoption(of: path)
        } catch {
            // The check below reports the deletion.
        }
        try await checkSurvival(of: path, written)
    }

    /// Gives an overwritten znode a keeper unless it has one, and then `acl` unless an application may have created it.
    private func adopt(overwritten znode: MarkedZnode, _ written: Stat, acl: [ACL]) async throws(ZooKeeperError) {
        let path = znode.path
        let acl = znode.mayBeApplications ? .sharedOpen : acl
        do throws(ZooKeeperError) {
            guard try await !hasKeeper(path) else { return }
            try await checkContenders(of: path, before: acl)
            _ = try await keep(path)
        } catch {
            // Restore the mark, so that a retry does not mistake the znode for an ordinary one.
            let restored = try? await direct.set(path, data: znode.data, version: written.version)
            throw restored == nil ? error.withUnknownOutcome : error
        }
        try await apply(acl, toAdopted: path, written, mark: znode.data)
    }

    /// Throws `noNode` if the servers have deleted a container before it got its keeper.
    private func checkSurvival(of path: NodePath, _ written: Stat) async throws(ZooKeeperError) {
        do throws(ZooKeeperError) {
            if try await exists(path)?.czxid == written.czxid { return }
        } catch  where error.code == .notAuthorized {
            // The new ACL may deny the read.
            return
        } catch {
            throw error.withUnknownOutcome
        }
        throw ZooKeeperError(
            .noNode, operation: "adopt", path: path,
            detail: "a lock had created this znode, and it was deleted as unused just after the write: create it again")
    }
}
