#if NIOTransport
import NIOCore
import NIOPosix
import _ZooKeeperMutex

/// The thread that performs the I/O of all sessions that use SwiftNIO.
///
/// It is separate from the application's event loops, because a handler that blocks one of those would let the sessions
/// expire.
enum NIOEventLoop {
    private static let running = Locked<(any NIOCore.EventLoop)?>(nil)

    /// Returns the loop, and starts it on the first call.
    ///
    /// - Throws: ``ZooKeeperError/Code/tooManySessions``. The next call tries again.
    static func shared() throws(ZooKeeperError) -> any NIOCore.EventLoop {
        try running.withLock { running throws(ZooKeeperError) in
            if let running { return running }
            // SwiftNIO aborts the process if it cannot open the loop's three descriptors or start its own thread.
            if let shortage = ZooKeeperError.currentDescriptorShortage(count: 4) { throw shortage }
            let started = Latch()
            let loop = Promise<any NIOCore.EventLoop>()
            let isStarted = DetachedThread.startNow("zk-nio") {
                MultiThreadedEventLoopGroup.withCurrentThreadAsEventLoop {
                    loop.resolve($0)
                    started.open()
                }
            }
            if isStarted { started.wait() }
            guard let started = loop.current else { throw .threadShortage }
            running = started
            return started
        }
    }
}
#endif
