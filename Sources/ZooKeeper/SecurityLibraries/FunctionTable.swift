#if canImport(Glibc)
internal import CZooKeeperSupport
import _ZooKeeperMutex

/// The functions of a security library, which is loaded on first use and never unloaded.
///
/// `@unchecked Sendable`: the table is filled before it is shared, and is never freed.
@dynamicMemberLookup
struct FunctionTable<Functions>: @unchecked Sendable {
    typealias Binder = (UnsafeMutableRawPointer, UnsafeMutablePointer<Functions>) -> UnsafePointer<CChar>?

    private let functions: UnsafePointer<Functions>

    subscript<Function>(dynamicMember name: KeyPath<Functions, Function>) -> Function {
        functions.pointee[keyPath: name]
    }

    /// - Parameters:
    ///   - names: The file names that the library has on different distributions.
    ///   - remedy: What needs the library, and how to install it.
    ///   - bind: Fills the table from the library, and returns the name of a symbol that is missing.
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init(loading names: [String], remedy: String, bind: Binder) throws(ZooKeeperError) {
        func missing(_ reason: String) -> ZooKeeperError {
            // Without a free file descriptor, even a library that is installed cannot be loaded.
            .currentDescriptorShortage()
                ?? ZooKeeperError(.libraryMissing, operation: "connect", detail: "\(remedy) (\(reason))")
        }
        var found: (SharedLibrary, String)? = nil
        var reasons: [String] = []
        for name in names where found == nil {
            do {
                found = (try SharedLibrary(name, prefersOwnSymbols: false), name)
            } catch {
                reasons.append(error.reason)
            }
        }
        guard let (library, name) = found else { throw missing(reasons.joined(separator: "; ")) }
        let table = UnsafeMutablePointer<Functions>.allocate(capacity: 1)
        let missingSymbol = bind(library.handle, table)
        if let missingSymbol {
            table.deallocate()
            throw missing("\(name) has no '\(String(cString: missingSymbol))'")
        }
        functions = UnsafePointer(table)
    }

    /// Returns the table in `cache`, or loads it. A failure is not cached, so the next call tries again.
    static func cached(
        in cache: borrowing Locked<Self?>, load: @Sendable () throws(ZooKeeperError) -> Self
    ) throws(ZooKeeperError) -> Self {
        try cache.withLock { cached throws(ZooKeeperError) in
            if let cached { return cached }
            let table = try load()
            cached = table
            return table
        }
    }
}
#endif
