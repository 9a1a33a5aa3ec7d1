public import Logging

extension Logger {
    /// Returns a logger that writes to standard error and drops messages below the `error` level.
    public static func errorsOnly(_ label: String) -> Logger {
        var logger = Logger(label: label) { StreamLogHandler.standardError(label: $0) }
        logger.logLevel = .error
        return logger
    }
}
