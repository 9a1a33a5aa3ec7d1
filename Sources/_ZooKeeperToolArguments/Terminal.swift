public import Glibc

/// The terminal that a program writes to.
public enum Terminal {
    public struct Size: Hashable, Sendable {
        public var columns: Int
        public var rows: Int

        public init(columns: Int, rows: Int) {
            self.columns = columns
            self.rows = rows
        }
    }

    /// The current size of the terminal on standard output, or 80 × 24 if it is unknown.
    public static var size: Size {
        let size = reportedSize(of: STDOUT_FILENO)
        return size.columns > 0 && size.rows > 0 ? size : defaultSize
    }

    /// Returns the current width of the terminal on `descriptor`, or 80 if it is unknown.
    package static func columns(of descriptor: Int32) -> Int {
        let columns = reportedSize(of: descriptor).columns
        return columns > 0 ? columns : defaultSize.columns
    }

    private static let defaultSize = Size(columns: 80, rows: 24)

    /// Queries the kernel for the window size. A dimension is zero if it is unknown.
    private static func reportedSize(of descriptor: Int32) -> Size {
        var window = winsize()
        guard ioctl(descriptor, UInt(TIOCGWINSZ), &window) == 0 else { return Size(columns: 0, rows: 0) }
        return Size(columns: Int(window.ws_col), rows: Int(window.ws_row))
    }

    /// Whether standard output is a terminal that supports the control codes needed to redraw lines in place.
    public static var canRedraw: Bool { canRedraw(STDOUT_FILENO) }

    /// Whether lines may be redrawn in place on `descriptor`.
    public static func canRedraw(_ descriptor: Int32) -> Bool {
        isatty(descriptor) == 1 && !["", "dumb"].contains(variable("TERM") ?? "")
    }

    /// Whether this process is in the foreground group of the terminal on `descriptor`. Also `true` if there is no
    /// foreground group.
    public static func isInForeground(_ descriptor: Int32) -> Bool {
        let job = tcgetpgrp(descriptor)
        return job < 0 || job == getpgrp()
    }

    /// Whether coloured output is enabled; see https://no-color.org.
    public static var wantsColor: Bool {
        (variable("NO_COLOR") ?? "").isEmpty
    }

    /// Whether the terminal accepts UTF-8, according to the locale.
    public static var takesUnicode: Bool {
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].lazy.compactMap(variable).first { !$0.isEmpty } ?? ""
        let lowercased = locale.lowercased()
        return lowercased.contains("utf-8") || lowercased.contains("utf8")
    }

    /// Writes all of `text` immediately, without buffering.
    ///
    /// - Returns: `false` if the write failed, for example because the reader closed the pipe or the disk is full.
    @discardableResult
    public static func write(_ text: String, to descriptor: Int32 = STDOUT_FILENO) -> Bool {
        failure(writing: text, to: descriptor) == nil
    }

    /// Writes `text` like ``write(_:to:)``, but returns the cause of a failure.
    ///
    /// - Returns: The `errno`, or `nil` if everything was written.
    public static func failure(writing text: String, to descriptor: Int32 = STDOUT_FILENO) -> Int32? {
        var text = text
        return text.withUTF8 { bytes in
            var rest = UnsafeRawBufferPointer(bytes)[...]
            while !rest.isEmpty {
                let count = Glibc.write(descriptor, UnsafeRawBufferPointer(rebasing: rest).baseAddress, rest.count)
                if count > 0 {
                    rest = rest.dropFirst(count)
                } else if count < 0, errno == EAGAIN {
                    // Another process that shares the terminal has made it non-blocking.
                    var ready = pollfd(fd: descriptor, events: Int16(POLLOUT), revents: 0)
                    poll(&ready, 1, -1)
                } else if count == 0 || errno != EINTR {
                    return count == 0 ? EIO : errno
                }
            }
            return nil
        }
    }

    private static func variable(_ name: String) -> String? {
        getenv(name).map { String(cString: $0) }
    }
}
