#if Tools && canImport(Glibc)
import Dispatch
import Glibc

/// A ZooKeeper four-letter command, such as `srvr` or `mntr`. Each command is sent over its own connection.
struct FourLetterWord: Sendable {
    let word: String

    /// - Throws: `invalidConfiguration` unless the word consists of four ASCII letters. The server would interpret
    ///   anything else as a packet length.
    init(_ word: String) throws(TestKitError) {
        guard word.utf8.count == 4, word.allSatisfy({ $0.isASCII && $0.isLetter }) else {
            throw TestKitError(.invalidConfiguration, "\"\(word)\" is not a four-letter word: use four ASCII letters.")
        }
        self.word = word
    }

    /// The response from a server that has opened its port but is not serving requests yet.
    static let notServing = "not currently serving requests"

    /// Sends the command and returns the complete response.
    ///
    /// - Throws: `noAnswer` if the connection is refused or the response is not complete within `timeout`, or
    ///   `CancellationError` as soon as the task is cancelled.
    func send(toPort port: Int, timeout: Duration) async throws -> String {
        try Task.checkCancellation()
        let deadline = ContinuousClock.now + timeout
        let connection = try LoopbackConnection(port: port)
        let outcome = await withTaskCancellationHandler {
            // Use a dispatch queue, because waiting on a socket blocks a thread and the cooperative pool has only a
            // few.
            await withCheckedContinuation { (continuation: CheckedContinuation<Result<String, TestKitError>, Never>) in
                DispatchQueue.global().async {
                    continuation.resume(returning: exchange(over: connection, until: deadline))
                }
            }
        } onCancel: {
            connection.abort()
        }
        try Task.checkCancellation()
        return try outcome.get()
    }

    private func exchange(
        over connection: LoopbackConnection,
        until deadline: ContinuousClock.Instant
    ) -> Result<String, TestKitError> {
        Result { () throws(TestKitError) in
            try connection.send(Array(word.utf8), until: deadline)
            var response: [UInt8] = []
            while let chunk = try connection.receive(until: deadline) {
                response += chunk
                // A server that is still starting may fail to close the connection, so do not wait for end-of-file.
                if chunk.count < 200, String(decoding: response, as: UTF8.self).contains(Self.notServing) { break }
            }
            return String(decoding: response, as: UTF8.self)
        }
    }
}
#endif
