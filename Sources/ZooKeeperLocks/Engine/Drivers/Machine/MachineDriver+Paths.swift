import ZooKeeper

/// Creates the paths of a contender's queues.
extension MachineDriver {
    /// The recipe's own path, if the queues are its children.
    var recipeRoot: NodePath? {
        ticket.queues?.stripes?.path ?? (configuration.isWithinRecipe ? path(ofQueue: 0).parent : nil)
    }

    /// Whether the queues' parent is a container of the recipe. If that is recreated, the servers can lose its children.
    var needsPlaceholders: Bool { recipeRoot != nil && configuration.keyedParent == nil }

    /// Creates the path of a keyed or a striped lock, which must precede those of its queues, and then calls `completion`.
    ///
    /// A keyed lock's path is persistent. The servers would delete a container whenever no key is locked, and the next
    /// contender would need several round trips.
    func createRecipeRoot(_ entry: Entry, completion: @escaping @Sendable (Result<Void, RequestFailure>) -> Void) {
        if let stripes = ticket.queues?.stripes {
            return createPath(stripes.path, data: stripes.layout.data, entry, completion: completion)
        }
        guard let parent = configuration.keyedParent else { return completion(.success(())) }
        entry.session.ensureExists(parent, data: [], mode: .persistent, acl: configuration.acl, deadline: deadline) {
            // The servers check the permission first, so after `notAuthorized` the path may well exist. A create that
            // was never sent had an unusable ACL instead.
            completion($0.flatMapError { $0.code == .notAuthorized && !$0.wasNeverSent ? .success(()) : .failure($0) })
        }
    }

    /// Creates a path and its missing parents, unless it exists.
    func createPath(
        _ path: NodePath, data: [UInt8], _ entry: Entry,
        completion: @escaping @Sendable (Result<Void, RequestFailure>) -> Void
    ) {
        entry.session.ensureExists(path, data: data, acl: configuration.acl, from: recipeRoot, deadline: deadline) {
            self.recordCreation(of: $0, entry)
        } handler: { [self] result in
            // This path may already exist while another one is missing. Check, because a client without the `create`
            // permission is denied access in either case.
            guard ticket.queues != nil, case .failure(let failure) = result, failure.code == .notAuthorized else {
                return completion(result)
            }
            entry.session.submit(.exists(path, watch: nil), deadline: deadline) { found in
                // Newer servers deny access only to a path that exists.
                guard case .failure(let failure) = found, failure.code != .notAuthorized else {
                    return completion(.success(()))
                }
                completion(result)
            }
        }
    }

    /// Creates the queues' paths directly ahead of the request that enters them, without waiting for the responses.
    ///
    /// Entering then takes one round trip whether or not the paths exist, and another client has almost no time to
    /// delete a path in between. If a path is missing nevertheless, the machine creates it again and reports any error.
    /// That is also how the session first tries an ACL that it does not know to be usable.
    func createPathsAhead(_ entry: Entry) {
        guard entry.session.isKnownUsable(configuration.acl), configuration.readInitialData == nil else { return }
        entry.session.anchor(configuration.acl, for: path(ofQueue: 0))
        for path in paths {
            protect(path, entry)
            let request = Request.create(path, data: lockQueue.parentData, mode: .container, acl: configuration.acl)
            entry.session.submit(request, deadline: deadline, owner: entry) { _ in }
        }
    }

    /// Sends the placeholder for a queue's path that the next request creates, if it needs one.
    func protect(_ path: NodePath, _ entry: Entry) {
        if needsPlaceholders { entry.session.sendPlaceholder(at: path, deadline: deadline, owner: entry) }
    }

    /// Passes a container to the session, once the contender no longer needs it.
    func recordCreation(of container: CreatedContainer, _ entry: Entry) {
        let hasEnded = withCore { core in
            if core.contender != nil { core.createdContainers.append(container) }
            return core.contender == nil
        }
        if hasEnded { entry.session.retire([container]) }
    }
}
