internal import CZooKeeper
import Glibc
import Locking

/// The library of ZooKeeper's C client, which comes in two builds.
///
/// The single-threaded build does its work only when the event loop calls it. The multi-threaded build starts two
/// threads for each session. Neither is linked, so a program also starts where they are not installed: the library is
/// opened when the first client connects. The single-threaded build is preferred, since it is faster.
///
/// Both builds export the same names. The library is opened for this package alone, so the rest of the process may use
/// another copy.
///
/// `@unchecked Sendable`: the table is written before it is shared, and never freed.
package struct CClient: @unchecked Sendable {
    private let table: UnsafePointer<czk_client>
    /// The name of the file that was opened.
    package let library: String
    /// Whether the C client's own threads do input and output.
    package let isThreaded: Bool
    /// Whether the rest of the process uses the same copy, and with it settings such as the log level.
    let isShared: Bool
    /// Whether the multi-threaded build calls the replacements in ``SystemCalls``.
    let isRedirected: Bool

    /// The C client's functions and constants, by their names in C.
    var c: czk_client { table.pointee }

    /// Returns the C client's library, which the first call opens.
    ///
    /// - Throws: ``ZooKeeperError/Code/libraryMissing`` if neither build can be opened, or
    ///   ``ZooKeeperError/Code/tooManySessions`` if no file descriptor is free for that. The next call tries again.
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

    private static let builds = (single: "libzookeeper_st.so.2", multi: "libzookeeper_mt.so.2")

    private static func open() -> Result<CClient, ZooKeeperError> {
        // Whether the program, or a library that it links, uses the C client on its own. Without `RTLD_DEEPBIND`, the
        // dynamic linker would then make this package's copy call functions of the other one.
        let isAnotherLinked = dlsym(nil, "zookeeper_init") != nil
        let binding = isAnotherLinked && hasDefaultAllocator ? RTLD_DEEPBIND : 0
        var names = [builds.single, builds.multi]
        // Without that flag, only the program's own copy can be used, and it has to be the multi-threaded build.
        if isAnotherLinked, !hasDefaultAllocator { names.reverse() }
        if let chosen = getenv("ZOOKEEPER_C_CLIENT"), chosen.pointee != 0 { names = [String(cString: chosen)] }

        var reasons: [String] = []
        for name in names {
            switch load(name, binding) {
            case .success(let client): return .success(client)
            case .failure(let flaw): reasons.append(flaw.reason)
            }
        }
        if let shortage = ZooKeeperError.currentDescriptorShortage() { return .failure(shortage) }
        return .failure(
            ZooKeeperError(
                .libraryMissing, operation: "connect",
                detail: """
                    ZooKeeper's C client cannot be opened on this machine. Install it: apt install libzookeeper-st2 \
                    (or libzookeeper-mt2, which starts two threads for each session). \(reasons.joined(separator: "; "))
                    """))
    }

    private struct Flaw: Error { let reason: String }

    private static func load(_ name: String, _ binding: Int32) -> Result<CClient, Flaw> {
        let isShared = dlopen(name, RTLD_LAZY | RTLD_NOLOAD) != nil
        guard let library = dlopen(name, RTLD_NOW | RTLD_LOCAL | binding) else {
            return .failure(Flaw(reason: dlerror().map { String(cString: $0) } ?? name))
        }
        let table = UnsafeMutablePointer<czk_client>.allocate(capacity: 1)
        if let missing = czk_bind(library, table) {
            table.deallocate()
            return .failure(Flaw(reason: "\(name) has no '\(String(cString: missing))': it must be 3.8 or newer"))
        }
        if !isShared {
            // Otherwise the C client would shuffle the list of servers (see `Bridge.list`), and seed `random()`.
            table.pointee.zoo_deterministic_conn_order(1)
            seedUnlessSeeded()
        }
        // Only the multi-threaded build has synchronous functions.
        let isThreaded = dlsym(library, "zoo_create") != nil
        return .success(
            CClient(
                table: UnsafePointer(table), library: name, isThreaded: isThreaded, isShared: isShared,
                isRedirected: isThreaded && SystemCalls.redirect(in: library)))
    }

    /// Seeds `drand48()`, unless the program has seeded or used it.
    ///
    /// By this function, the C client decides whether to move to a new server. Without a seed, the clients of all
    /// processes would decide the same, and all move at the same time.
    private static func seedUnlessSeeded() {
        var seed = (0..<3).map { _ in UInt16.random(in: 0 ... .max) }
        guard let former = seed48(&seed) else { return }
        var own = Array(UnsafeBufferPointer(start: former, count: seed.count))
        if own != [0, 0, 0] { _ = seed48(&own) }
    }

    /// Whether `malloc` is that of the C library. If a sanitizer or another allocator has replaced it, a library that
    /// is opened with `RTLD_DEEPBIND` still finds the C library's `free`, and would pass it memory that is not its own.
    private static var hasDefaultAllocator: Bool {
        guard let library = dlopen("libc.so.6", RTLD_LAZY | RTLD_NOLOAD) else { return false }
        return dlsym(library, "malloc") == dlsym(nil, "malloc")
    }
}
