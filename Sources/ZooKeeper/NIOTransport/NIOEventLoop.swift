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
            // SwiftNIO aborts the process if it cannot open the loop's file descriptors or start its own thread. Check
            // first that the descriptors are available, and give it a thread that is already running.
            let loopDescriptors = 3
            let spareDescriptors = 1
            if let error = ZooKeeperError.currentDescriptorShortage(count: loopDescriptors + spareDescriptors) {
                throw error
            }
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
