#if canImport(Glibc) && (CTransport || !NIOTransport)
internal import CZooKeeper
import Glibc
import _ZooKeeperMutex

/// The dynamically loaded library of ZooKeeper's C client, which comes in two builds.
///
/// The single-threaded build runs only when the event loop calls it, and is preferred because it is faster. The
/// multi-threaded build starts two threads for each session. Neither is linked, so an application can start on a
/// machine that lacks them. The library is loaded when the first client connects.
///
/// Both builds export the same symbols. The library is loaded privately for this package, so the rest of the process
/// can use a different copy.
///
/// `@unchecked Sendable`: the function table is filled before it is shared, and is never freed.
package struct CClient: @unchecked Sendable {
    private let table: UnsafePointer<czk_client>
    /// The file name of the loaded library.
    package let library: String
    /// Whether this is the multi-threaded build, which performs I/O on its own threads.
    package let isThreaded: Bool
    /// Whether other code in the process uses the same copy of the library, and so shares settings such as its log
    /// level.
    let isShared: Bool

    /// The C client's functions and constants, by their names in C.
    var c: czk_client { table.pointee }

    /// The version that makes an operation apply to any version of a znode.
    static var anyVersion: Int32 { -1 }

    /// Returns the C client's library, loading it on the first call.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing`` if neither build can be loaded, or
    ///   ``ZooKeeperError/Code/tooManySessions`` if no file descriptor is available for loading it. The next call tries
    ///   again.
    package static func opened() throws(ZooKeeperError) -> CClient {
        let result = library.withLock { library -> Result<CClient, ZooKeeperError> in
            if let library { return .success(library) }
            let result = open()
            library = try? result.get()
            return result
        }
        return try result.get()
    }

    private static let library = Locked<CClient?>(nil)

    private static func open() -> Result<CClient, ZooKeeperError> {
        // Check whether the application, or a library that it links, also uses the C client. If so, our copy must
        // prefer its own symbols, or the dynamic linker would make it call functions in the other copy.
        let isAnotherLinked = SharedLibrary.processExports("zookeeper_init")
        let prefersOwnSymbols = isAnotherLinked && SharedLibrary.processUsesDefaultAllocator
        var names = [SharedLibrary.cClientNames.singleThreaded, SharedLibrary.cClientNames.multiThreaded]
        // If that is not possible, only the application's copy is usable, and it must be the multi-threaded build.
        if isAnotherLinked, !prefersOwnSymbols { names.reverse() }
        if let chosen = getenv("ZOOKEEPER_C_CLIENT"), chosen.pointee != 0 { names = [String(cString: chosen)] }

        if let problem = names[0].lineEndProblem {
            return .failure(
                ZooKeeperError(.libraryMissing, operation: "connect", detail: "ZOOKEEPER_C_CLIENT \(problem)"))
        }

        var reasons: [String] = []
        for name in names {
            do {
                return .success(try load(name, prefersOwnSymbols: prefersOwnSymbols))
            } catch {
                reasons.append(error.reason)
            }
        }
        if let shortage = ZooKeeperError.currentDescriptorShortage() { return .failure(shortage) }
        return .failure(
            ZooKeeperError(
                .libraryMissing, operation: "connect",
                detail: """
                    cannot load ZooKeeper's C client, 3.8 or later. Install it: apt install libzookeeper-st2 \
                    (or libzookeeper-mt2, which starts two threads for each session). Where that version is not \
                    available, build with the package trait NIOTransport, which needs no C client. \
                    \(reasons.joined(separator: "; "))
                    """))
    }

    /// Loads one build of the C client, and redirects its system calls so that the transport can supply its sockets and
    /// threads.
    private static func load(_ name: String, prefersOwnSymbols: Bool) throws(SharedLibrary.LoadError) -> CClient {
        let isShared = SharedLibrary.isLoaded(name)
        let library = try SharedLibrary(name, prefersOwnSymbols: prefersOwnSymbols)
        let table = UnsafeMutablePointer<czk_client>.allocate(capacity: 1)
        if let missing = czk_bind(library.handle, table) {
            table.deallocate()
            throw .init(reason: "\(name) has no '\(String(cString: missing))': it must be 3.8 or newer")
        }
        // Only the multi-threaded build has synchronous functions.
        let isThreaded = library.exports("zoo_create")
        do {
            try SystemCalls.redirect(in: library, isThreaded: isThreaded)
        } catch {
            table.deallocate()
            throw .init(reason: "\(name): \(error.reason)")
        }
        // The following settings are global, so leave them alone if other code already uses this copy of the library.
        if !isShared {
            // Keep the C client from seeding the application's `random()` to shuffle its list of servers.
            table.pointee.zoo_deterministic_conn_order(1)
            // It then no longer seeds `drand48()` either, but other code may later open a handle that uses it.
            seedUnlessSeeded()
        }
        return CClient(table: UnsafePointer(table), library: name, isThreaded: isThreaded, isShared: isShared)
    }

    /// Seeds `drand48()`, unless the application has already seeded or used it.
    ///
    /// The C client no longer seeds it once its order is deterministic. Handles that other code opens later use it to
    /// decide whether to move to a new server, and would all make the same decision.
    private static func seedUnlessSeeded() {
        var seed = (0..<3).map { _ in UInt16.random(in: 0 ... .max) }
        guard let previous = seed48(&seed) else { return }
        var previousSeed = Array(UnsafeBufferPointer(start: previous, count: seed.count))
        if previousSeed != [0, 0, 0] { _ = seed48(&previousSeed) }
    }
}
#endif
