import Glibc

/// Delivers signals through a pipe, so that they can be processed outside the signal handler, where very few calls are
/// safe.
package enum SignalPipe {
    /// The descriptor to read from. Each byte is the number of a signal.
    package static var reader: Int32 { ends.reader }

    /// Sends every future signal with this number to the pipe.
    package static func install(_ number: Int32) {
        // Create the pipe now, because the handler cannot.
        _ = ends
        var action = sigaction()
        action.__sigaction_handler.sa_handler = { number in
            var byte = UInt8(truncatingIfNeeded: number)
            let before = errno
            _ = write(ends.writer, &byte, 1)
            errno = before
        }
        action.sa_flags = SA_RESTART
        sigaction(number, &action, nil)
    }

    /// Returns the signals that have arrived, without blocking.
    package static func read() -> [Int32] {
        var buffer = [UInt8](repeating: 0, count: 64)
        let count = Glibc.read(ends.reader, &buffer, buffer.count)
        return count > 0 ? buffer[..<count].map(Int32.init) : []
    }
}

/// The pipe that the signal handler writes to. It is global because a C signal handler cannot capture context.
private let ends: (reader: Int32, writer: Int32) = {
    var descriptors: [Int32] = [-1, -1]
    pipe(&descriptors)
    for descriptor in descriptors {
        _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        // The handler must not block, because that would stall the thread that it interrupted.
        _ = fcntl(descriptor, F_SETFL, O_NONBLOCK)
    }
    return (descriptors[0], descriptors[1])
}()
