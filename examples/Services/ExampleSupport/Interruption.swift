import ArgumentParser
import UnixSignals

/// Runs `body` in a task that Ctrl-C or SIGTERM cancels, so that it can clean up before the process exits.
///
/// - Throws: `ExitCode` with the conventional status for the signal, or any error thrown by `body`.
public func untilInterrupted<R: Sendable>(_ body: @escaping @Sendable () async throws -> R) async throws -> R {
    let signals = await UnixSignalsSequence(trapping: .sigint, .sigterm)
    let work = Task { try await body() }
    let watch = Task { () -> UnixSignal? in
        for await signal in signals {
            work.cancel()
            return signal
        }
        return nil
    }
    let result = await work.result
    watch.cancel()
    if let signal = await watch.value { throw ExitCode(128 + signal.rawValue) }
    return try result.get()
}
