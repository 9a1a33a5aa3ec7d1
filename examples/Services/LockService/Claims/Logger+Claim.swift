import Logging
import ZooKeeperLocks

extension Logger {
    /// Logs the end of a claim if its client lost a lock, or if ZooKeeper rejected the claim.
    ///
    /// - Parameter claim: The claim as it was before it ended.
    func report(_ end: Claim.EndReason, of claim: Claim, cause: String?) {
        var metadata: Metadata {
            var metadata: Metadata = ["claim": "\(claim.id)", "lock": "\(claim.lock)", "owner": quoted(claim.owner)]
            if case .held(let lease) = claim.state { metadata["token"] = "\(lease.fencingToken.rawValue)" }
            metadata["cause"] = cause.map(quoted)
            return metadata
        }
        switch (end, claim.state) {
        case (.lost, _):
            error("lock lost while it was held; check the connection to ZooKeeper and the cause", metadata: metadata)
        case (.refused, _):
            error("could not acquire the lock in ZooKeeper; the client must claim it again", metadata: metadata)
        case (.notRenewed, .held):
            warning("lock lost because its holder did not renew the claim within its lifetime", metadata: metadata)
        case (.shutDown, .held):
            warning(
                "lock lost because its holder did not release it before this instance shut down", metadata: metadata)
        default:
            break
        }
    }
}

/// Escapes a client's text, so that it cannot forge a log line or control a terminal.
private func quoted(_ text: String) -> Logger.MetadataValue {
    let scalars = text.unicodeScalars.map { scalar in
        switch scalar.properties.generalCategory {
        case .control, .format, .lineSeparator, .paragraphSeparator: scalar.escaped(asASCII: true)
        default: scalar.escaped(asASCII: false)
        }
    }
    return "\"\(scalars.joined())\""
}
