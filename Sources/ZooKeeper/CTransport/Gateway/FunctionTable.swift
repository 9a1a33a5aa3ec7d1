internal import CZooKeeper
import Locking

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

    /// - Parameter remedy: What needs the library, and how to install it.
    /// - Throws: ``ZooKeeperError/Code/libraryMissing``.
    init(loading name: String, remedy: String, bind: Binder) throws(ZooKeeperError) {
        func missing(_ reason: String) -> ZooKeeperError {
            .currentDescriptorShortage()
                ?? ZooKeeperError(.libraryMissing, operation: "connect", detail: "\(remedy) (\(reason))")
        }
        let library: SharedLibrary
        do {
            library = try SharedLibrary(name, prefersOwnSymbols: false)
        } catch {
            throw missing(error.reason)
        }
        let table = UnsafeMutablePointer<Functions>.allocate(capacity: 1)
        if let symbol = bind(library.handle, table) {
            table.deallocate()
            throw missing("\(name) has no '\(String(cString: symbol))'")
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
