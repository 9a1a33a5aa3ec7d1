#if canImport(Glibc)
internal import CZooKeeperSupport

/// Operations on the calling thread.
enum CurrentThread {
    /// The name that `ps -L` and debuggers show. The kernel keeps its first 15 bytes.
    static var name: String {
        get { String(decoding: rawName.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self) }
        set { czk_name_thread(newValue) }
    }

    /// Runs `body`, and gives `name` to every thread that it starts.
    ///
    /// A new thread inherits the name of its creator, so this renames the calling thread until `body` returns.
    static func namingNewThreads<Result>(_ name: String, _ body: () -> Result) -> Result {
        let original = rawName
        czk_name_thread(name)
        defer { czk_name_thread(original) }
        return body()
    }

    private static var rawName: [CChar] {
        var name = [CChar](repeating: 0, count: 16)
        czk_thread_name(&name)
        return name
    }
}
#endif
