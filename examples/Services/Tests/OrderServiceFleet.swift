import Foundation
import Hummingbird
import NIOCore
import Subprocess
import Synchronization
import Testing

/// A payment provider that records its requests, and can keep one order's authorization waiting.
final class PaymentProvider: Sendable {
    private struct Order: Decodable { var id: String }

    private struct State {
        var authorizations: [String: Int] = [:]
        var captures: Set<String> = []
        var pendingFailures = 0
        var held: [String: AsyncStream<Void>] = [:]
    }

    private let state = Mutex(State())

    var authorizations: [String: Int] { state.withLock { $0.authorizations } }
    var captures: Set<String> { state.withLock { $0.captures } }
    var pendingFailures: Int { state.withLock { $0.pendingFailures } }

    /// Rejects the next `count` captures.
    func failCaptures(_ count: Int) { state.withLock { $0.pendingFailures = count } }

    /// Delays the first authorization of `id` until the returned continuation finishes.
    func hold(_ id: String) -> AsyncStream<Void>.Continuation {
        let (stream, continuation) = AsyncStream.makeStream(of: Void.self)
        state.withLock { $0.held[id] = stream }
        return continuation
    }

    func serve(_ body: (String) async throws -> Void) async throws {
        let router = Router()
        router.post("/:step") { [self] request, context in
            let id = try await request.decode(as: Order.self, context: context).id
            let isCapture = try context.parameters.require("step") == "captures"
            let delay = try state.withLock { state -> AsyncStream<Void>? in
                if isCapture, state.pendingFailures > 0 {
                    state.pendingFailures -= 1
                    throw HTTPError(.serviceUnavailable)
                }
                if isCapture { state.captures.insert(id) } else { state.authorizations[id, default: 0] += 1 }
                return state.held.removeValue(forKey: id)
            }
            if let delay { for await _ in delay {} }
            return HTTPResponse.Status.ok
        }
        let (ports, started) = AsyncStream.makeStream(of: Int?.self)
        let application = Application(
            router: router, configuration: .init(address: .hostname("127.0.0.1", port: 0)),
            onServerRunning: { started.yield($0.localAddress?.port) })
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask {
                defer { started.finish() }
                try await application.run()
            }
            defer { group.cancelAll() }
            let port = try #require(await ports.first { _ in true } ?? nil)
            try await body("http://127.0.0.1:\(port)")
        }
    }
}

/// An `order-service` process that is started again whenever it has exited.
final class OrderServiceProcess: Sendable {
    private struct Started: Decodable { var instances: [String] }

    private struct State {
        var running: (address: String, pid: pid_t)?
        var exits: [TerminationStatus] = []
    }

    private let state = Mutex(State())

    var address: String? { state.withLock { $0.running?.address } }
    var exits: [TerminationStatus] { state.withLock { $0.exits } }

    func terminate() { state.withLock { if let pid = $0.running?.pid { kill(pid, SIGTERM) } } }

    /// Keeps the process running until the calling task is cancelled.
    func run(_ arguments: [String]) async throws {
        while !Task.isCancelled {
            let result = try await Subprocess.run(
                .path(Example("order-service").path), arguments: Arguments(arguments + ["--port", "0", "--json"]),
                input: .none, output: .sequence, error: .currentStandardError
            ) { execution in
                defer { state.withLock { $0.running = nil } }
                for try await line in execution.standardOutput.strings() {
                    let address = try JSONDecoder().decode(Started.self, from: Data(line.utf8)).instances[0]
                    state.withLock { $0.running = (address, execution.processIdentifier.value) }
                }
            }
            state.withLock { $0.exits.append(result.terminationStatus) }
            try #require(result.terminationStatus == .exited(0) || Task.isCancelled)
        }
    }
}
