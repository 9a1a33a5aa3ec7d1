// swift-tools-version: 6.2
import PackageDescription

/// Whether to build only the portable subset: the client, the locks and the in-memory ensemble, without the C client.
///
/// That subset connects over SwiftNIO. Set `ZOOKEEPER_LOCKS_PORTABLE=1` to build it on Linux too, as
/// `Tests/Checks/portable` does.
#if os(Linux)
let isPortable = Context.environment["ZOOKEEPER_LOCKS_PORTABLE"] == "1"
#else
let isPortable = true
#endif

/// The tests to build. `thorough` adds the simulation and the tests of the tools, and `all` also adds the slow tests
/// with real servers. Both run the costly searches in full; see `TestSelection`. `simulation` builds no other tests, which
/// saves most of the time of an optimized build.
let testSelection = Context.environment["ZOOKEEPER_LOCKS_TESTS"]
let includesSlowTests = testSelection == "all"
let includesThoroughTests = includesSlowTests || testSelection == "thorough" || testSelection == "simulation"

/// The transport traits that are enabled by default. `ZOOKEEPER_LOCKS_TRANSPORTS=all` enables both in every package of
/// this repository, so that the tests, the soak test and the benchmarks can select one at run time.
let defaultTransports =
    isPortable
    ? ["NIOTransport"]
    : Context.environment["ZOOKEEPER_LOCKS_TRANSPORTS"] == "all" ? ["NIOTransport", "CTransport"] : []

/// Returns `elements`, or an empty array in the portable build.
func linuxOnly<Element>(_ elements: [Element]) -> [Element] { isPortable ? [] : elements }

/// Returns `paths` in the portable build, so that they can be excluded from a target, and an empty array otherwise.
func needsLinux(_ paths: String...) -> [String] { isPortable ? paths : [] }

let treatsWarningsAsErrors = Context.environment["ZOOKEEPER_LOCKS_WARNINGS_AS_ERRORS"] == "1"

/// The settings for targets that are compiled like a typical user's code, without upcoming features.
let baseSettings: [SwiftSetting] = {
    var settings: [SwiftSetting] = [.swiftLanguageMode(.v6)]
    if isPortable { settings.append(.define("PORTABLE")) }
    if treatsWarningsAsErrors { settings.append(.treatAllWarnings(as: .error)) }
    return settings
}()

let upcomingFeatures: [SwiftSetting] = [
    // https://github.com/swiftlang/swift-evolution/blob/main/proposals/0335-existential-any.md
    .enableUpcomingFeature("ExistentialAny"),
    // https://github.com/swiftlang/swift-evolution/blob/main/proposals/0409-access-level-on-imports.md
    .enableUpcomingFeature("InternalImportsByDefault"),
    // https://github.com/swiftlang/swift-evolution/blob/main/proposals/0461-async-function-isolation.md
    // A request made from an actor resumes on that actor, with no hop through the global executor.
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]

/// The settings for the `ZooKeeper` target, whose C modules conflict with `MemberImportVisibility`.
let clientSettings = baseSettings + upcomingFeatures

/// Whether to enable `MemberImportVisibility`, which CI does in its builds without NIOTransport. Depending on the order
/// of imports, Swift 6.3 attributes the C library's types to a module of those dependencies, and rejects their members.
let checksMemberImports = treatsWarningsAsErrors && defaultTransports.isEmpty

/// The settings for all other targets.
// https://github.com/swiftlang/swift-evolution/blob/main/proposals/0444-member-import-visibility.md
let settings = clientSettings + (checksMemberImports ? [.enableUpcomingFeature("MemberImportVisibility")] : [])

extension Target.Dependency {
    /// Returns a product of another package that is fetched and built only if `trait` is enabled.
    static func product(_ name: String, of package: String, with trait: String) -> Target.Dependency {
        .product(name: name, package: package, condition: .when(traits: [trait]))
    }

    static let logging = product(name: "Logging", package: "swift-log")
    static let argumentParser = product("ArgumentParser", of: "swift-argument-parser", with: "Tools")
    static let subprocess = product("Subprocess", of: "swift-subprocess", with: "Tools")
    /// SwiftPM resolves only the packages that a product uses, so the portable subset must refer to these too.
    static let linuxTools = [("ArgumentParser", "swift-argument-parser"), ("Subprocess", "swift-subprocess")].map {
        product(name: $0, package: $1, condition: .when(platforms: [.linux], traits: ["Tools"]))
    }
    static let nioCore = product("NIOCore", of: "swift-nio", with: "Tools")
    static let nioPosix = product("NIOPosix", of: "swift-nio", with: "Tools")
    static let nioTransport = [
        product("NIOCore", of: "swift-nio", with: "NIOTransport"),
        product("NIOPosix", of: "swift-nio", with: "NIOTransport"),
        product("NIOTLS", of: "swift-nio", with: "NIOTransport"),
        product("NIOSSL", of: "swift-nio-ssl", with: "NIOTransport"),
        product("SwiftASN1", of: "swift-asn1", with: "NIOTransport"),
        product("X509", of: "swift-certificates", with: "NIOTransport"),
        product("Crypto", of: "swift-crypto", with: "NIOTransport"),
        product("_CryptoExtras", of: "swift-crypto", with: "NIOTransport"),
    ]
    static let serviceLifecycle = product(
        "ServiceLifecycle", of: "swift-service-lifecycle", with: "ServiceLifecycleSupport")
    static let shutdownTrigger = product(
        "ServiceLifecycleTestKit", of: "swift-service-lifecycle", with: "ServiceLifecycleSupport")
    static let metrics = product("CoreMetrics", of: "swift-metrics", with: "MetricsSupport")
    static let tracing = product("Tracing", of: "swift-distributed-tracing", with: "DistributedTracingSupport")
    static let configuration = product("Configuration", of: "swift-configuration", with: "ConfigurationSupport")
}

let package = Package(
    name: "swift-zookeeper-locks",
    platforms: [.macOS(.v15)],
    products: [
        .library(name: "ZooKeeper", targets: ["ZooKeeper"]),
        .library(name: "ZooKeeperLocks", targets: ["ZooKeeperLocks"]),
        .library(name: "ZooKeeperTestKit", targets: ["ZooKeeperTestKit"]),
    ],
    // With all traits disabled, `ZooKeeper` and `ZooKeeperLocks` depend only on swift-log.
    traits: [
        .trait(name: "ServiceLifecycleSupport", description: "Runs a client or an election in a ServiceGroup."),
        .trait(name: "MetricsSupport", description: "Reports lock, session and request metrics to swift-metrics."),
        .trait(name: "DistributedTracingSupport", description: "Records spans for waiting for and holding a lock."),
        .trait(name: "ConfigurationSupport", description: "Reads client settings from swift-configuration."),
        .trait(name: "Tools", description: "Builds `zklock`, the real-server test kits and the examples."),
        .trait(name: "NIOTransport", description: "Connects over SwiftNIO, and needs no ZooKeeper C client."),
        .trait(name: "CTransport", description: "Keeps the C client in a Linux build that has NIOTransport."),
        .default(
            enabledTraits: Set(
                [
                    "ServiceLifecycleSupport", "MetricsSupport", "DistributedTracingSupport", "ConfigurationSupport",
                    "Tools",
                ]
                    + defaultTransports)),
    ],
    // Every platform declares the same dependencies, so that a `Package.resolved` from macOS is valid on Linux.
    dependencies: [
        .package(url: "https://github.com/apple/swift-log", from: "1.11.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.8.0"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.10.1"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.3.0"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.0.0", traits: []),
        // For the NIO transport, and for the FaultKit's proxy, with which fair-queue simulates a network partition.
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.0"),
        .package(url: "https://github.com/apple/swift-nio-ssl", from: "2.37.2"),
        // These decode key files for the NIO transport, and verify the servers' certificates where there is no OpenSSL.
        .package(url: "https://github.com/apple/swift-certificates", from: "1.21.0"),
        .package(url: "https://github.com/apple/swift-crypto", "3.12.3"..<"6.0.0"),
        .package(url: "https://github.com/apple/swift-asn1", from: "1.4.0"),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.6.1"),
        // Starts the TestKit's servers and the demo's worker processes.
        .package(url: "https://github.com/swiftlang/swift-subprocess", from: "1.0.0", traits: []),
        // Provides `swift package generate-documentation`. No target uses it, so dependent packages do not fetch it.
        .package(url: "https://github.com/swiftlang/swift-docc-plugin", from: "1.4.0"),
    ],
    // A target's name must be unique in an application's whole package graph, so internal modules have a prefix.
    targets: [
        // The in-process mutex. It is a separate module so that every other module can inline it.
        .target(name: "_ZooKeeperMutex", dependencies: ["_ZooKeeperCRuntime"], swiftSettings: settings),
        .systemLibrary(name: "_ZooKeeperCRuntime"),
        .target(
            name: "ZooKeeper",
            dependencies: ["_ZooKeeperMutex", .logging, .serviceLifecycle, .metrics, .configuration]
                + Target.Dependency.nioTransport + linuxOnly(["CZooKeeper"]),
            exclude: needsLinux("CTransport", "Platform/Linux", "SecurityLibraries"),
            swiftSettings: clientSettings,
            // Before version 2.34, glibc has the watchdog's timer functions in this library.
            linkerSettings: [.linkedLibrary("rt", .when(platforms: [.linux]))]
        ),
        .target(
            name: "ZooKeeperLocks",
            dependencies: [
                "_ZooKeeperMutex", "ZooKeeper", .logging, .serviceLifecycle, .shutdownTrigger, .metrics, .tracing,
            ],
            swiftSettings: settings
        ),
        .target(
            name: "ZooKeeperTestKit",
            dependencies: ["_ZooKeeperMutex", "ZooKeeper", "ZooKeeperLocks"]
                + (isPortable ? Target.Dependency.linuxTools : [.subprocess]),
            exclude: needsLinux("RealServers"),
            swiftSettings: settings
        ),
        // Examples for users to copy. `EverydayTests` runs them.
        .target(
            name: "Everyday", dependencies: ["ZooKeeper", "ZooKeeperLocks"], path: "examples/Everyday",
            exclude: ["README.md"],
            swiftSettings: baseSettings
        ),
        // Helpers shared by the test targets.
        .target(
            name: "TestSupport",
            dependencies: ["_ZooKeeperMutex", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", .logging],
            path: "Tests/TestSupport",
            exclude: needsLinux("TestServer+LongSessions.swift"),
            swiftSettings: baseSettings),
        // Unit tests. Their folders mirror those of the sources, and they need no ZooKeeper server.
        .testTarget(
            name: "ZooKeeperTests",
            dependencies: [
                "_ZooKeeperMutex", "TestSupport", "ZooKeeper", "ZooKeeperTestKit", .configuration, .logging,
                .product("NIOCore", of: "swift-nio", with: "NIOTransport"),
            ],
            exclude: needsLinux("CTransport"),
            swiftSettings: settings),
        .testTarget(
            name: "ZooKeeperLocksTests",
            dependencies: [
                "Everyday", "_ZooKeeperMutex", "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit",
                .configuration, .serviceLifecycle, .shutdownTrigger,
                .product("MetricsTestKit", of: "swift-metrics", with: "MetricsSupport"),
                .product("InMemoryTracing", of: "swift-distributed-tracing", with: "DistributedTracingSupport"),
            ],
            exclude: ["StoredData/Fixtures"],
            swiftSettings: settings),
        .testTarget(
            name: "ZooKeeperTestKitTests", dependencies: ["TestSupport", "ZooKeeper", "ZooKeeperTestKit"],
            exclude: needsLinux("RealServers"),
            swiftSettings: settings),
    ]
)

// The C client, the command-line tools, and everything that runs real servers.
if !isPortable {
    package.products += [
        .library(name: "ZooKeeperFaultKit", targets: ["ZooKeeperFaultKit"]),
        .executable(name: "zklock", targets: ["zklock"]),
        .executable(name: "fair-queue", targets: ["fair-queue"]),
        .executable(name: "leader-election", targets: ["leader-election"]),
    ]
    package.targets += [
        // The C client's declarations. Its library is loaded at run time.
        .systemLibrary(name: "CZooKeeper", providers: [.apt(["libzookeeper-mt-dev"])]),
        .systemLibrary(name: "_ZooKeeperCProcess"),
        // Process management for the command-line tools and for the tests' executables.
        .target(name: "_ZooKeeperProcessControl", dependencies: ["_ZooKeeperCProcess"], swiftSettings: settings),
        .target(
            name: "ZooKeeperFaultKit",
            dependencies: ["_ZooKeeperMutex", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", .nioCore, .nioPosix],
            swiftSettings: settings
        ),
        // Input and output code shared by the command-line tools: durations, JSON lines and terminals.
        .target(
            name: "_ZooKeeperToolArguments",
            dependencies: ["ZooKeeper", .argumentParser],
            swiftSettings: settings
        ),
        .executableTarget(
            name: "zklock",
            dependencies: [
                "_ZooKeeperMutex", "_ZooKeeperProcessControl", "_ZooKeeperToolArguments", "ZooKeeper", "ZooKeeperLocks",
                .argumentParser,
                .configuration, .logging,
            ],
            swiftSettings: settings
        ),
        .executableTarget(
            name: "fair-queue",
            dependencies: [
                "_ZooKeeperMutex", "_ZooKeeperProcessControl", "_ZooKeeperToolArguments", "ZooKeeper", "ZooKeeperLocks",
                "ZooKeeperTestKit",
                "ZooKeeperFaultKit", .argumentParser, .logging, .subprocess,
            ],
            path: "examples/FairQueue",
            swiftSettings: settings
        ),
        .executableTarget(
            name: "leader-election",
            dependencies: ["_ZooKeeperToolArguments", "ZooKeeper", "ZooKeeperLocks", .argumentParser, .configuration],
            path: "examples/LeaderElection",
            swiftSettings: settings
        ),
        // Tests with real servers and real processes.
        .testTarget(
            name: "IntegrationTests",
            dependencies: [
                "_ZooKeeperMutex", "_ZooKeeperProcessControl", "TestSupport", "ZooKeeper", "ZooKeeperFaultKit",
                "ZooKeeperLocks",
                "ZooKeeperTestKit", "fair-queue", "leader-election", "zklock", .logging, .subprocess,
                .product("MetricsTestKit", of: "swift-metrics", with: "MetricsSupport"),
            ] + (includesSlowTests ? ["test-worker"] : []),
            // Everything but `Smoke` and `Support`.
            exclude: includesSlowTests
                ? [] : ["Client", "Examples", "Locks", "Recipes", "Security", "TestKit", "Zklock"],
            swiftSettings: baseSettings
        ),
    ]
}

if !isPortable && includesThoroughTests {
    package.targets += [
        .testTarget(
            name: "SimulationTests",
            dependencies: ["_ZooKeeperMutex", "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit"],
            // Optimize even in debug builds, because a search visits hundreds of thousands of states.
            swiftSettings: settings + [.unsafeFlags(["-O"])]),
        .testTarget(
            name: "TestSupportTests", dependencies: ["TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit"],
            swiftSettings: settings),
        .testTarget(name: "ToolArgumentsTests", dependencies: ["_ZooKeeperToolArguments"], swiftSettings: settings),
        .testTarget(
            name: "ZooKeeperFaultKitTests",
            dependencies: [
                "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", "ZooKeeperFaultKit", .nioCore,
                .nioPosix,
            ],
            swiftSettings: settings),
        .testTarget(
            name: "FairQueueTests",
            dependencies: [
                "fair-queue", "TestSupport", "_ZooKeeperToolArguments", "ZooKeeperTestKit", .argumentParser,
            ],
            swiftSettings: settings
        ),
        .testTarget(
            name: "ZklockTests",
            dependencies: [
                "zklock", "TestSupport", "_ZooKeeperMutex", "_ZooKeeperToolArguments", "ZooKeeper", "ZooKeeperLocks",
                "ZooKeeperTestKit", .argumentParser,
            ],
            swiftSettings: settings
        ),
    ]
}

if !isPortable && includesSlowTests {
    package.targets += [
        // A worker process that the tests kill.
        .executableTarget(
            name: "test-worker",
            dependencies: ["_ZooKeeperProcessControl", "ZooKeeper", "ZooKeeperLocks", .logging],
            path: "Tests/Programs/Worker",
            swiftSettings: settings),
        // Fault-injection tests with real servers.
        .testTarget(
            name: "FaultTests",
            dependencies: [
                "_ZooKeeperMutex", "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit",
                "ZooKeeperFaultKit",
            ],
            swiftSettings: baseSettings
        ),
        // The worker that represents this library in the interoperability tests.
        .executableTarget(
            name: "interop-worker",
            dependencies: ["ZooKeeper", "ZooKeeperLocks", .logging],
            path: "Tests/Programs/Interop/swift",
            swiftSettings: settings),
        // Tests against processes that use other ZooKeeper libraries.
        .testTarget(
            name: "InteropTests",
            dependencies: [
                "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", "interop-worker", .subprocess,
            ],
            swiftSettings: baseSettings
        ),
    ]
}

if testSelection == "simulation" { package.targets.removeAll { $0.isTest && $0.name != "SimulationTests" } }
