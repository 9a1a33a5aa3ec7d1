#if canImport(Glibc) && (CTransport || !NIOTransport)
import Glibc
import Locking

/// Replacements for four functions that the multi-threaded C client calls.
///
/// That build creates its socket, pipe and threads internally, and its API does not expose them. Without these
/// replacements, child processes would inherit the descriptors, socket options could not be set, and a failed
/// `pthread_create` would abort the process. Only the C client's calls are redirected. If other code in the process
/// uses the same copy of the library, its handles have no ``Inbox``, so their calls are forwarded unchanged.
enum SystemCalls {
    /// Redirects the calls that `library` makes to the replacements.
    ///
    /// - Returns: Whether all four were redirected. If not, the C client still works, but without these safeguards.
    static func redirect(in library: SharedLibrary) -> Bool {
        // Redirect `close` first, because it is safe to record a socket only if we also see when it is closed.
        library.redirect("close", to: unsafeBitCast(close, to: UnsafeRawPointer.self))
            && library.redirect("socket", to: unsafeBitCast(socket, to: UnsafeRawPointer.self))
            && library.redirect("pipe", to: unsafeBitCast(pipe, to: UnsafeRawPointer.self))
            && library.redirect("pthread_create", to: unsafeBitCast(createThread, to: UnsafeRawPointer.self))
    }

    private static let socket: @convention(c) (Int32, Int32, Int32) -> Int32 = { domain, type, transport in
        guard let inbox = Inbox.current else {
            return Descriptor.makeSocket(domain, type, transport, closeOnExec: false)
        }
        let socket = Descriptor.makeSocket(domain, type, transport, closeOnExec: true)
        guard socket >= 0 else { return socket }
        CClientTransport.growSendBuffer(of: socket)
        inbox.threadedSocket.withLock { $0 = socket }
        return socket
    }

    private static let close: @convention(c) (Int32) -> Int32 = { descriptor in
        Inbox.current?.threadedSocket.withLock { if $0 == descriptor { $0 = nil } }
        return Descriptor.close(descriptor)
    }

    private static let pipe: @convention(c) (UnsafeMutablePointer<Int32>) -> Int32 = { ends in
        Descriptor.makePipe(ends, closeOnExec: Inbox.current != nil)
    }

    private static let createThread:
        @convention(c) (
            UnsafeMutablePointer<pthread_t>, UnsafePointer<pthread_attr_t>?, ReservedThread.Routine,
            UnsafeMutableRawPointer?
        ) -> Int32 = { thread, attributes, routine, argument in
            guard let reserved = Inbox.current?.reservedThreads.withLock({ $0.popLast() }) else {
                return pthread_create(thread, attributes, routine, argument)
            }
            thread.pointee = reserved.id
            reserved.run(routine, argument)
            return 0
        }
}
#endif
