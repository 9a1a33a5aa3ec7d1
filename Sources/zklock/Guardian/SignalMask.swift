import Glibc

/// The set of signals that a thread blocks.
struct SignalMask: Sendable {
    private let set: sigset_t

    /// The mask of the calling thread.
    static var current: SignalMask {
        var set = sigset_t()
        pthread_sigmask(SIG_BLOCK, nil, &set)
        return SignalMask(set: set)
    }

    static var all: SignalMask {
        var set = sigset_t()
        sigfillset(&set)
        return SignalMask(set: set)
    }

    static var none: SignalMask {
        var set = sigset_t()
        sigemptyset(&set)
        return SignalMask(set: set)
    }

    func without(_ number: Int32) -> SignalMask {
        var set = set
        sigdelset(&set, number)
        return SignalMask(set: set)
    }

    /// Applies the mask to the calling thread.
    func apply() {
        var set = set
        pthread_sigmask(SIG_SETMASK, &set, nil)
    }

    func withPointer<R>(_ body: (UnsafePointer<sigset_t>) -> R) -> R {
        withUnsafePointer(to: set, body)
    }
}
