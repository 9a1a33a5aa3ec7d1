import Glibc

/// The arguments of this process, including the program's name.
///
/// Swift 6.3 finds them through `environ`, and reports none if a preloaded library has changed the environment
/// (swiftlang/swift#76080). They are then read from `/proc`.
package enum ProcessArguments {
    /// Each argument with its terminating NUL, because it need not be valid text. This is empty if they are unavailable.
    package static let bytes: [[CChar]] = {
        guard CommandLine.argc < 1 else {
            return (0..<Int(CommandLine.argc)).compactMap { CommandLine.unsafeArgv[$0] }.map(copy)
        }
        guard let file = fopen("/proc/self/cmdline", "re") else { return [] }
        var arguments: [[CChar]] = []
        var buffer: UnsafeMutablePointer<CChar>? = nil
        var capacity: Int = 0
        while getdelim(&buffer, &capacity, 0, file) > 0, let buffer { arguments.append(copy(buffer)) }
        free(buffer)
        fclose(file)
        return arguments
    }()

    /// The arguments after the program's name.
    package static var text: [String] {
        bytes.dropFirst().map { String(decoding: $0.dropLast().map(UInt8.init(bitPattern:)), as: UTF8.self) }
    }

    private static func copy(_ argument: UnsafeMutablePointer<CChar>) -> [CChar] {
        Array(UnsafeBufferPointer(start: argument, count: strlen(argument) + 1))
    }
}
