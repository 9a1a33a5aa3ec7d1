internal import CZooKeeper
import Glibc
import Locking

/// Replacements for four functions that the multi-threaded C client calls.
///
/// That build creates its socket, its pipe and its threads internally, and its interface gives no access to them. So
/// child processes would inherit the descriptors, no socket option could be set, and a failed `pthread_create` would
/// abort the process. Only the C client's calls are redirected. If other code in the process uses the same copy of the
/// library, its handles have no ``Inbox``, and their calls are passed on unchanged.
enum SystemCalls {
    typealias ThreadRoutine = @convention(c) (UnsafeMutableRawPointer?) -> UnsafeMutableRawPointer?

    /// Redirects the calls of `library`, a result of `dlopen`.
    ///
    /// - Returns: whether all of them are redirected. If not, the C client still works, without these improvements.
    static func redirect(in library: UnsafeMutableRawPointer) -> Bool {
        // A socket may be recorded only if its closing is, so `close` comes first.
        czk_redirect(library, "close", unsafeBitCast(close, to: UnsafeRawPointer.self))
            && czk_redirect(library, "socket", unsafeBitCast(socket, to: UnsafeRawPointer.self))
            && czk_redirect(library, "pipe", unsafeBitCast(pipe, to: UnsafeRawPointer.self))
            && czk_redirect(library, "pthread_create", unsafeBitCast(createThread, to: UnsafeRawPointer.self))
    }

    private static let socket: @convention(c) (Int32, Int32, Int32) -> Int32 = { domain, type, transport in
        guard let inbox = Inbox.current else { return Glibc.socket(domain, type, transport) }
        let socket = Glibc.socket(domain, type | Int32(SOCK_CLOEXEC.rawValue), transport)
        guard socket >= 0 else { return socket }
        Bridge.makeRoom(in: socket)
        inbox.threadedSocket.withLock { $0 = socket }
        return socket
    }

    private static let close: @convention(c) (Int32) -> Int32 = { descriptor in
        Inbox.current?.threadedSocket.withLock { if $0 == descriptor { $0 = nil } }
        return Glibc.close(descriptor)
    }

    private static let pipe: @convention(c) (UnsafeMutablePointer<Int32>) -> Int32 = { ends in
        pipe2(ends, Inbox.current == nil ? 0 : O_CLOEXEC)
    }

    private static let createThread:
        @convention(c) (
            UnsafeMutablePointer<pthread_t>, UnsafePointer<pthread_attr_t>?, ThreadRoutine, UnsafeMutableRawPointer?
        ) -> Int32 = { thread, attributes, routine, argument in
            guard let reserved = Inbox.current?.reservedThreads.withLock({ $0.popLast() }) else {
                return pthread_create(thread, attributes, routine, argument)
            }
            thread.pointee = reserved.id
            reserved.run(routine, argument)
            return 0
        }
}
