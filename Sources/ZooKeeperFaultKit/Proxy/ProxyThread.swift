import NIOCore
import NIOPosix

/// The thread that proxies run on.
enum ProxyThread {
    /// Starts an event loop on a new thread and runs `body` with it. Afterwards, shuts the loop down, which closes all
    /// of its channels and file descriptors.
    static func with<R>(
        isolation: isolated (any Actor)? = #isolation,
        _ body: (any EventLoop) async throws -> sending R
    ) async throws -> sending R {
        let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
        let result: R
        do {
            result = try await body(group.next())
        } catch {
            await shutDown(group)
            throw error
        }
        await shutDown(group)
        return result
    }

    private static func shutDown(_ group: MultiThreadedEventLoopGroup) async {
        // This fails only if the group has already been shut down.
        try? await group.shutdownGracefully()
    }
}
