#if canImport(Glibc)
internal import CZooKeeperSupport
import Glibc

/// A shared library that is loaded at run time and never unloaded.
struct SharedLibrary {
    struct LoadError: Error { let reason: String }

    /// The file names of the two builds of ZooKeeper's C client.
    static let cClientNames = (singleThreaded: "libzookeeper_st.so.2", multiThreaded: "libzookeeper_mt.so.2")

    /// The result of `dlopen`.
    let handle: UnsafeMutableRawPointer

    /// Loads a library without making its symbols visible to the rest of the process.
    ///
    /// - Parameter prefersOwnSymbols: Whether the library's own symbols take precedence over global ones with the same
    ///   name (`RTLD_DEEPBIND`). This is safe only if ``processUsesDefaultAllocator`` is true.
    init(_ name: String, prefersOwnSymbols: Bool) throws(LoadError) {
        guard let handle = dlopen(name, RTLD_NOW | RTLD_LOCAL | (prefersOwnSymbols ? RTLD_DEEPBIND : 0)) else {
            throw LoadError(reason: dlerror().map { String(cString: $0) } ?? name)
        }
        self.handle = handle
    }

    func exports(_ symbol: String) -> Bool { dlsym(handle, symbol) != nil }

    /// Makes this library call `replacement` instead of the imported function `symbol`. Other code is not affected.
    ///
    /// - Parameter previous: Receives the function that the library has called until now, before `replacement` can run.
    func redirect(
        _ symbol: String, to replacement: UnsafeRawPointer, previous: UnsafeMutablePointer<UnsafeRawPointer?>? = nil
    ) throws(LoadError) {
        if let previous, previous.pointee == nil { previous.pointee = UnsafeRawPointer(dlsym(nil, symbol)) }
        guard czk_redirect(handle, symbol, replacement, previous) else {
            throw LoadError(
                reason: "cannot redirect the library's calls of '\(symbol)', which it must import from libc")
        }
    }

    static func isLoaded(_ name: String) -> Bool { dlopen(name, RTLD_LAZY | RTLD_NOLOAD) != nil }

    /// Returns whether the executable, or a library in the global scope, defines `symbol`.
    static func processExports(_ symbol: String) -> Bool { dlsym(nil, symbol) != nil }

    /// Whether the process uses the C library's `malloc`.
    ///
    /// If a sanitizer or another allocator has replaced it, a library loaded with `RTLD_DEEPBIND` still binds to the C
    /// library's `free`, and would pass it memory from the other allocator.
    static var processUsesDefaultAllocator: Bool {
        guard let library = dlopen("libc.so.6", RTLD_LAZY | RTLD_NOLOAD) else { return false }
        return dlsym(library, "malloc") == dlsym(nil, "malloc")
    }
}
#endif
