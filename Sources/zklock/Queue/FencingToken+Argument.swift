import ArgumentParser
import ZooKeeperLocks

extension FencingToken {
    /// Parses a token in its printed form. The token may include a turn number, which does not affect the queue
    /// position that it identifies.
    init(argument: String) throws {
        guard let token = FencingToken(argument) else {
            throw ValidationError("'\(argument)' is not a valid token: use the number that `zklock ls` shows")
        }
        self = token
    }
}
