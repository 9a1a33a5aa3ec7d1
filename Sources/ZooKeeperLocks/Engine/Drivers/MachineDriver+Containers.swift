import ZooKeeper

/// The containers that a contender creates.
extension MachineDriver {
    /// The recipe's own path, if the queues are its children.
    var recipeRoot: NodePath? {
        ticket.queues?.stripes?.path ?? (configuration.isWithinRecipe ? path(ofQueue: 0).parent : nil)
    }

    /// Whether the queues' parent is a container of the recipe. If that is recreated, the servers can lose its children.
    var needsPlaceholders: Bool { recipeRoot != nil && configuration.keyedParent == nil }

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
