import ZooKeeper

/// The engine's settings for one queue. Each recipe derives them from its public options, which document the
/// properties that have no comment here.
struct QueueConfiguration: Sendable {
    /// The limits that apply when the tasks of one process share a contender and take turns.
    struct TurnLimits: Hashable, Sendable {
        var maxConsecutive: Int
        var linger: Duration
    }

    var label: String?
    var payload: [UInt8]?
    var acl = [ACL].sharedOpen
    var maximumHold: Duration?
    var isReentrant = false
    var naming = ContenderNaming.curator
    /// Whether a release waits for the server's response.
    var awaitsRelease = true
    /// `nil` if every acquire is a separate contender.
    var turns: TurnLimits?
    /// Whether a client shutdown cancels the body, which would otherwise run for as long as the service does.
    var bodyEndsAtShutdown = false
    /// Whether the body is a service. A service observes the graceful shutdown of its group, so it is not cancelled.
    var bodyIsService = false
    /// Whether the parent of the queue's path belongs to the same recipe, and is therefore created with the same ACL.
    var isWithinRecipe = false
    /// Whether the queue's path is deleted after use, like that of a key.
    var pathIsTemporary = false
    /// The operations that one call of a recipe adds to its entry and its release.
    var recipeWrites: RecipeWrites?
    var expectsBusyQueue = false
    /// Whether a call waits for the servers and for room in its session, but finds the lock unavailable if another contender
    /// is ahead. An ordinary try would never get through a lasting backlog.
    var leavesBusyQueue: Bool = false
    /// Returns the data for a path that is missing or empty, if that depends on other znodes.
    var readInitialData: (@Sendable () async throws(ZooKeeperError) -> [UInt8])?
    /// The path of the keyed lock that this queue belongs to, if any.
    var keyedParent: NodePath?
    /// Whether a call lasts as long as its service. It is admitted first, and outlasts the client's limits.
    var isLongRunning = false
    /// Whether the library takes the lock for its own cleanup, which ends by itself soon after a shutdown has begun.
    /// The shutdown waits for it, and it has no metrics and logs no loss.
    var isHousekeeping = false
    /// Whether all calls wait for the same result, so that one waiter in the queue is enough.
    var sharesResult = false
    /// Only for metrics and logs.
    var recipe = RecipeKind.lock
    var metricsName: String?
    /// The path under which a long-running recipe reports its metrics, if that is not the queue's own.
    var metricsPath: NodePath?

    /// The policy of an exclusive lock with these settings.
    var exclusivePolicy: QueuePolicy {
        QueuePolicy(claim: .exclusive, naming: naming, pathIsTemporary: pathIsTemporary)
    }

    /// Checks the settings and the path of a recipe.
    ///
    /// - Parameters:
    ///   - reservedNameLength: The maximum length in bytes of the znode names that the recipe appends to `path`.
    ///   - operation: The name of the recipe, for error messages.
    func validate(for path: NodePath, reservedNameLength: Int, operation: String) throws(ZooKeeperError) {
        func invalidArgument(_ detail: String) -> ZooKeeperError {
            ZooKeeperError(.invalidArgument, operation: operation, path: path, detail: detail)
        }
        guard path != .root else { throw invalidArgument("the root cannot be a \(operation): specify a path below it") }
        guard path.string.utf8.count <= NodePath.maximumLength - reservedNameLength else {
            throw ZooKeeperError(
                .invalidPath, operation: operation, path: path,
                detail: "the path is too long: leave \(reservedNameLength) bytes for the names of its child znodes")
        }
        if let error = Owner.labelError(label, operation: operation, path: path) { throw error }
        if let metricsName, !MetricsName.isValid(metricsName) {
            throw invalidArgument(
                "metricsName must have between 1 and \(MetricsName.maximumLength) characters, and only ASCII letters, "
                    + "digits, '_', '-', '.' and '/'")
        }
        guard (payload?.count ?? 0) <= Owner.maximumPayloadLength else {
            throw ZooKeeperError(
                .dataTooLarge, operation: operation, path: path,
                detail: "the payload exceeds the limit of \(Owner.maximumPayloadLength) bytes")
        }
        if let hold = maximumHold, hold < .seconds(1) {
            throw invalidArgument("maximumHold must be at least 1 second, but is \(hold)")
        }
        if let turns, turns.maxConsecutive < 1 {
            throw invalidArgument("maxConsecutive must be at least 1, but is \(turns.maxConsecutive)")
        }
        if let turns, turns.linger < .zero {
            throw invalidArgument("linger must not be negative, but is \(turns.linger)")
        }
        guard !acl.isEmpty else {
            throw ZooKeeperError(
                .invalidACL, operation: operation, path: path, detail: "the ACL must have at least one entry")
        }
    }
}
