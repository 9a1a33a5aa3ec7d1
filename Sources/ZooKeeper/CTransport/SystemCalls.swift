#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeperSupport
import Glibc
import _ZooKeeperMutex

/// Replacements for the functions with which the C client opens and reads connections, and starts threads.
///
/// The C client's API cannot select a server, end an attempt or accept a socket. With these replacements, it uses the
/// sockets of a ``SocketLoan``. They also keep child processes from inheriting the multi-threaded build's pipe, and a
/// failed `pthread_create` from aborting the process.
///
/// Only the C client's calls are redirected. If other code in the process uses the same copy of the library, its handles
/// have no ``Inbox``, so their calls are forwarded to the import's previous value. That is either the C library's
/// function or the replacement of another copy of this package.
enum SystemCalls {
    /// `@unchecked Sendable`: the previous value is stored before the replacement can run.
    private struct Import<Function>: @unchecked Sendable {
        private let name: String
        private let replacement: Function
        private let storage = UnsafeMutablePointer<UnsafeRawPointer?>.allocate(capacity: 1)

        init(_ name: String, _ replacement: Function) {
            self.name = name
            self.replacement = replacement
            storage.initialize(to: nil)
        }

        var previous: Function { unsafeBitCast(storage.pointee, to: Function.self) }

        func redirect(in library: SharedLibrary) throws(SharedLibrary.LoadError) {
            try library.redirect(name, to: unsafeBitCast(replacement, to: UnsafeRawPointer.self), previous: storage)
        }
    }

    /// Redirects `library`'s calls to the replacements. Only the threaded build needs those for pipes and threads.
    static func redirect(in library: SharedLibrary, isThreaded: Bool) throws(SharedLibrary.LoadError) {
        try close.redirect(in: library)
        try socket.redirect(in: library)
        try connect.redirect(in: library)
        try receive.redirect(in: library)
        try resolve.redirect(in: library)
        guard isThreaded else { return }
        try pipe.redirect(in: library)
        try createThread.redirect(in: library)
    }

    private typealias Socket = @convention(c) (Int32, Int32, Int32) -> Int32
    private static let socket: Import<Socket> = Import("socket") { domain, type, transport in
        Inbox.current.map { $0.loan.borrow(for: $0) } ?? SystemCalls.socket.previous(domain, type, transport)
    }

    private typealias Connect = @convention(c) (Int32, UnsafePointer<sockaddr>?, socklen_t) -> Int32
    private static let connect: Import<Connect> = Import("connect") {
        Inbox.current == nil ? SystemCalls.connect.previous($0, $1, $2) : 0
    }

    private static let close: Import<@convention(c) (Int32) -> Int32> = Import("close") { descriptor in
        if let inbox = Inbox.current, inbox.loan.takeBack(descriptor, for: inbox) { return 0 }
        return SystemCalls.close.previous(descriptor)
    }

    private typealias Receive = @convention(c) (Int32, UnsafeMutableRawPointer?, Int, Int32) -> Int
    private static let receive: Import<Receive> = Import("recv") { descriptor, buffer, capacity, flags in
        let count = SystemCalls.receive.previous(descriptor, buffer, capacity, flags)
        guard count > 0, let inbox = Inbox.current else { return count }
        if inbox.loan.accepts(UnsafeRawBufferPointer(start: buffer, count: count)) { return count }
        errno = ECONNABORTED
        return -1
    }

    private typealias Resolve =
        @convention(c) (
            UnsafePointer<CChar>?, UnsafePointer<CChar>?, UnsafePointer<addrinfo>?,
            UnsafeMutablePointer<UnsafeMutablePointer<addrinfo>?>?
        ) -> Int32
    /// The C client passes `AI_ADDRCONFIG`, which rejects ``CClientTransport/placeholder`` on an IPv6-only machine.
    private static let resolve: Import<Resolve> = Import("getaddrinfo") { host, port, hints, result in
        guard Inbox.current != nil, var numeric = hints?.pointee else {
            return SystemCalls.resolve.previous(host, port, hints, result)
        }
        numeric.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV
        return getaddrinfo(host, port, &numeric, result)
    }

    private static let pipe: Import<@convention(c) (UnsafeMutablePointer<Int32>) -> Int32> = Import("pipe") { ends in
        guard let inbox = Inbox.current else { return SystemCalls.pipe.previous(ends) }
        guard pipe2(ends, O_CLOEXEC) == 0 else { return -1 }
        inbox.wakeupPipe.withLock { [end = ends[1]] in $0 = end }
        return 0
    }

    private typealias CreateThread =
        @convention(c) (
            UnsafeMutablePointer<pthread_t>, UnsafePointer<pthread_attr_t>?, ReservedThread.Routine,
            UnsafeMutableRawPointer?
        ) -> Int32
    private static let createThread: Import<CreateThread> = Import("pthread_create") {
        thread, attributes, routine, argument in
        guard let reserved = Inbox.current?.reservedThreads.withLock({ $0.popLast() }) else {
            return SystemCalls.createThread.previous(thread, attributes, routine, argument)
        }
        thread.pointee = reserved.id
        reserved.run(routine, argument)
        return 0
    }
}
#endif
