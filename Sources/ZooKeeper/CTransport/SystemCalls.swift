#if canImport(Glibc) && (CTransport || !NIOTransport)
import Glibc
import Locking

/// Replacements for the functions with which the C client opens connections and starts threads.
///
/// The C client's API cannot select a server, end an attempt or accept a socket. With these replacements, it uses the
/// sockets of a ``SocketLoan``. They also keep child processes from inheriting the multi-threaded build's pipe, and a
/// failed `pthread_create` from aborting the process.
///
/// Only the C client's calls are redirected. If other code in the process uses the same copy of the library, its handles
/// have no ``Inbox``, so their calls are forwarded unchanged.
enum SystemCalls {
    /// Redirects the calls that `library` makes to the replacements.
    static func redirect(in library: SharedLibrary, isThreaded: Bool) throws(SharedLibrary.LoadError) {
        try library.redirect("close", to: unsafeBitCast(close, to: UnsafeRawPointer.self))
        try library.redirect("socket", to: unsafeBitCast(socket, to: UnsafeRawPointer.self))
        try library.redirect("connect", to: unsafeBitCast(connect, to: UnsafeRawPointer.self))
        try library.redirect("getaddrinfo", to: unsafeBitCast(resolve, to: UnsafeRawPointer.self))
        guard isThreaded else { return }
        try library.redirect("pipe", to: unsafeBitCast(pipe, to: UnsafeRawPointer.self))
        try library.redirect("pthread_create", to: unsafeBitCast(createThread, to: UnsafeRawPointer.self))
    }

    private static let socket: @convention(c) (Int32, Int32, Int32) -> Int32 = { domain, type, transport in
        Inbox.current.map { $0.loan.borrow(for: $0) } ?? Descriptor.makeSocket(domain, type, transport)
    }

    private static let connect: @convention(c) (Int32, UnsafePointer<sockaddr>?, socklen_t) -> Int32 = {
        Inbox.current == nil ? Descriptor.connect($0, $1, $2) : 0
    }

    private static let close: @convention(c) (Int32) -> Int32 = { descriptor in
        if let inbox = Inbox.current, inbox.loan.takeBack(descriptor, for: inbox) { return 0 }
        return Descriptor.close(descriptor)
    }

    /// The C client passes `AI_ADDRCONFIG`, which rejects ``CClientTransport/placeholder`` on an IPv6-only machine.
    private static let resolve:
        @convention(c) (
            UnsafePointer<CChar>?, UnsafePointer<CChar>?, UnsafePointer<addrinfo>?,
            UnsafeMutablePointer<UnsafeMutablePointer<addrinfo>?>?
        ) -> Int32 = { host, port, hints, result in
            guard Inbox.current != nil, var numeric = hints?.pointee else {
                return getaddrinfo(host, port, hints, result)
            }
            numeric.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV
            return getaddrinfo(host, port, &numeric, result)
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
