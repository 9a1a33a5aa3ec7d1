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
            let isReady = Latch()
            let promisedLoop = Promise<any NIOCore.EventLoop>()
            let hasThread = DetachedThread.startNow("zk-nio") {
                MultiThreadedEventLoopGroup.withCurrentThreadAsEventLoop {
                    promisedLoop.resolve($0)
                    isReady.open()
                }
            }
            if hasThread { isReady.wait() }
            guard let loop = promisedLoop.current else { throw .threadShortage }
            running = loop
            return loop
        }
    }
}
#endif
