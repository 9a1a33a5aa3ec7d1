/// Commits an application's transaction and deletes its znodes, despite a lock's znodes; see ``AdaptedTransaction``.
extension ZooKeeperClient {
    /// Limits the repetitions if other clients keep changing the znodes.
    private static let maximumAdaptations: Int = 8

    /// Commits the operations, and retries with replacements for those that fail only because of a lock's znodes.
    func commitAdopting(_ operations: [Transaction.Operation]) async throws(ZooKeeperError) -> [Transaction.Result] {
        var transaction = AdaptedTransaction(operations)
        var adaptations = 0
        while true {
            let request = Request.commit(transaction.operations)
            do throws(ZooKeeperError) {
                guard case .committed(let results) = try await overwrite(request) else {
                    throw unexpectedResponse(request)
                }
                return transaction.results(from: results)
            } catch {
                guard let failed = error.failedOperation.flatMap(transaction.originalIndex) else { throw error }
                var error = error
                error.failedOperation = failed
                error.path = operations[failed].path
                adaptations += 1
                guard adaptations <= Self.maximumAdaptations else { throw error }
                try await adapt(&transaction, after: error, at: failed)
            }
        }
    }

    /// Changes the transaction so that a retry can succeed, or else throws its error.
    private func adapt(
        _ transaction: inout AdaptedTransaction, after error: ZooKeeperError, at failed: Int
    ) async throws(ZooKeeperError) {
        let candidates = transaction.candidates(from: failed)
        let previous = transaction.replacements[failed]
        let mayBeCausedByLock = previous != nil || error.code == .nodeExists || error.code == .notEmpty
        guard mayBeCausedByLock, candidates.first == failed else { throw error }
        transaction.replacements[failed] = try await replacement(for: transaction.original[failed], failingWith: error)
        guard transaction.replacements[failed] != previous else {
            guard case .create = transaction.original[failed], error.code == .notAuthorized else { throw error }
            // As with any other obstacle to an adoption, the create fails because the znode exists.
            var conflict = error
            conflict.code = .nodeExists
            conflict.detail = MarkedZnode.missingPermission
            throw conflict
        }

        // The other operations probably concern similar znodes, and each would cost another attempt.
        let others = candidates.dropFirst()
        let replacements = await others.concurrentMap { [original = transaction.original] in
            try? await self.replacement(for: original[$0], failingWith: error)
        }
        for (index, replacement) in zip(others, replacements) { transaction.replacements[index] = replacement }
    }

    /// Returns the operations that have the effect of a create or a delete, or `nil` if no lock has changed its znode.
    ///
    /// - Throws: `error` with the remedy, if no transaction can have that effect.
    private func replacement(
        for operation: Transaction.Operation, failingWith error: ZooKeeperError
    ) async throws(ZooKeeperError) -> [Transaction.Operation]? {
        guard case .create(let path, let data, let mode, let acl) = operation else {
            guard try await hasKeeper(operation.path) else { return nil }
            return [.delete(KeeperChild.path(under: operation.path), version: nil), operation]
        }
        guard !mode.isSequential, case .recipe(let znode) = try await origin(of: path), !znode.mayBeApplications else {
            return nil
        }
        let aclObstacle = "a lock has created this znode, and a transaction cannot change its ACL: create it separately"
        if let obstacle = znode.obstacle(toStoring: data, mode: mode) ?? (acl == .sharedOpen ? nil : aclObstacle) {
            var error = error
            error.detail = obstacle
            throw error
        }
        return znode.adoption(storing: data, mode: mode)
    }

    /// Deletes a znode, together with its ``KeeperChild`` if that is its only child.
    func deleteWithKeeper(_ path: NodePath, version: Int32?) async throws(ZooKeeperError) {
        do throws(ZooKeeperError) {
            return try await direct.delete(path, version: version)
        } catch  where error.code == .notEmpty {
            let keeperIndex = 0
            var notEmpty = error
            let both = Transaction([
                .delete(KeeperChild.path(under: path), version: nil), .delete(path, version: version),
            ])
            do throws(ZooKeeperError) {
                guard try await hasKeeper(path) else { throw notEmpty }
                try await direct.commit(both)
            } catch {
                if error.failedOperation == keeperIndex {
                    guard error.code == .notAuthorized else { throw notEmpty }
                    notEmpty.detail =
                        "a lock has created this znode, and its child \(KeeperChild.name) keeps it; grant the permission "
                        + "'delete' on the znode itself, and try again"
                    throw notEmpty
                }
                var error = error
                error.operation = notEmpty.operation
                error.path = path
                error.failedOperation = nil
                throw error
            }
        }
    }
}
