#if canImport(Glibc)
internal import CZooKeeperSupport

/// Operations on the calling thread.
enum CurrentThread {
    /// The name that `ps -L` and debuggers show. The kernel keeps its first 15 bytes.
    static var name: String {
        get { String(decoding: rawName.prefix { $0 != 0 }.map { UInt8(bitPattern: $0) }, as: UTF8.self) }
        set { czk_name_thread(newValue) }
    }

    private static var rawName: [CChar] {
        var name = [CChar](repeating: 0, count: 16)
        czk_thread_name(&name)
        return name
    }
}
#endif
