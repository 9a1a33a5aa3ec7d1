#if canImport(Glibc)
import Glibc
import _ZooKeeperMutex

/// Keeps threads out of the Kerberos library while the process exits.
///
/// The library's destructors destroy its mutexes, after which any use of it aborts the process. An exit handler runs
/// before them, closes the gate, and waits for the calls in progress.
enum KerberosExitGate {
    /// A call that takes longer is waiting for the KDC, and is unlikely to wake in the instant that the exit takes.
    private static let exitDelay = Duration.milliseconds(500)

    private static let state = Locked((calls: 0, isClosed: false))
    private static let isEmpty = Latch()
    private static let registration = atexit { KerberosExitGate.close() }

    /// Registers the exit handler. The first call into the library would be too late, because the exit may have begun.
    static func install() { _ = registration }

    /// Runs `body`. If the process is exiting, this method never returns, so call it only on a dedicated thread.
    static func call<Value>(_ body: () -> Value) -> Value {
        if enter() {
            let value = body()
            // Even the end of the thread would run the library's code.
            if leave() { return value }
        }
        while true { pause() }
    }

    /// Runs `body` unless the process is exiting.
    static func cleanUp(_ body: () -> Void) {
        guard enter() else { return }
        body()
        _ = leave()
    }

    private static func enter() -> Bool {
        state.withLock { state in
            if !state.isClosed { state.calls += 1 }
            return !state.isClosed
        }
    }

    private static func leave() -> Bool {
        state.withLock { state in
            state.calls -= 1
            if state.isClosed, state.calls == 0 { isEmpty.open() }
            return !state.isClosed
        }
    }

    private static func close() {
        let isInUse = state.withLock { state in
            state.isClosed = true
            return state.calls > 0
        }
        if isInUse { isEmpty.wait(atMost: exitDelay) }
    }
}
#endif
