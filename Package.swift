// swift-tools-version: 6.2
import PackageDescription

/// The settings of every target.
let settings: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    // https://github.com/swiftlang/swift-evolution/blob/main/proposals/0335-existential-any.md
    .enableUpcomingFeature("ExistentialAny"),
    // https://github.com/swiftlang/swift-evolution/blob/main/proposals/0409-access-level-on-imports.md
    .enableUpcomingFeature("InternalImportsByDefault"),
    // https://github.com/swiftlang/swift-evolution/blob/main/proposals/0444-member-import-visibility.md
    .enableUpcomingFeature("MemberImportVisibility"),
    // https://github.com/swiftlang/swift-evolution/blob/main/proposals/0461-async-function-isolation.md
    // A request made from an actor resumes on that actor, with no hop through the global executor.
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]

extension Target.Dependency {
    /// A product of another package, which is fetched and built only with the trait.
    static func product(_ name: String, of package: String, with trait: String) -> Target.Dependency {
        .product(name: name, package: package, condition: .when(traits: [trait]))
    }

    static let argumentParser = product("ArgumentParser", of: "swift-argument-parser", with: "Tools")
    static let subprocess = product("Subprocess", of: "swift-subprocess", with: "Tools")
    static let nioCore = product("NIOCore", of: "swift-nio", with: "Tools")
    static let nioPosix = product("NIOPosix", of: "swift-nio", with: "Tools")
    static let serviceLifecycle = product(
        "ServiceLifecycle", of: "swift-service-lifecycle", with: "ServiceLifecycleSupport")
    static let metrics = product("CoreMetrics", of: "swift-metrics", with: "MetricsSupport")
    static let tracing = product("Tracing", of: "swift-distributed-tracing", with: "DistributedTracingSupport")
    static let configuration = product("Configuration", of: "swift-configuration", with: "ConfigurationSupport")
}

let package = Package(
    name: "swift-zookeeper-locks",
    products: [
        .library(name: "ZooKeeper", targets: ["ZooKeeper"]),
        .library(name: "ZooKeeperLocks", targets: ["ZooKeeperLocks"]),
        .library(name: "ZooKeeperTestKit", targets: ["ZooKeeperTestKit"]),
        .library(name: "ZooKeeperFaultKit", targets: ["ZooKeeperFaultKit"]),
        .executable(name: "zklock", targets: ["zklock"]),
        .executable(name: "fair-queue", targets: ["fair-queue"]),
        .executable(name: "leader-election", targets: ["leader-election"]),
    ],
    // Without any of these, `ZooKeeper` and `ZooKeeperLocks` need swift-log and nothing else.
    traits: [
        .trait(name: "ServiceLifecycleSupport", description: "A client and an election as services of a group."),
        .trait(name: "MetricsSupport", description: "Metrics of locks, sessions and requests, by swift-metrics."),
        .trait(name: "DistributedTracingSupport", description: "Spans for the wait and the hold of a lock."),
        .trait(name: "ConfigurationSupport", description: "Settings from swift-configuration."),
        .trait(name: "Tools", description: "`zklock`, the test kits and the examples."),
        .default(enabledTraits: [
            "ServiceLifecycleSupport", "MetricsSupport", "DistributedTracingSupport", "ConfigurationSupport", "Tools",
        ]),
    ],
    dependencies: [
        .package(url: "https://github.com/apple/swift-log", from: "1.11.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.8.0"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.10.1"),
        .package(url: "https://github.com/apple/swift-distributed-tracing", from: "1.3.0"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.0.0", traits: []),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.5.0"),
        // Child processes: the TestKit's servers and the demonstration's workers.
        .package(url: "https://github.com/swiftlang/swift-subprocess", from: "1.0.0", traits: []),
        // The FaultKit's proxy, and nothing else; fair-queue builds it too, for its partition.
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.0"),
        // `swift package generate-documentation`. No target uses it, so it is not fetched for other packages.
        .package(url: "https://github.com/swiftlang/swift-docc-plugin", from: "1.4.0"),
    ],
    targets: [
        // The declarations of the C client; its library is opened when a program runs.
        .systemLibrary(name: "CZooKeeper", providers: [.apt(["libzookeeper-mt-dev"])]),
        // Locks within a process; a module of its own, so that all others have it inlined.
        .target(name: "Locking", swiftSettings: settings),
        .systemLibrary(name: "CProcess"),
        // For `zklock`, and for programs of the tests.
        .target(name: "ProcessControl", dependencies: ["CProcess"], swiftSettings: settings),
        .target(
            name: "ZooKeeper",
            dependencies: [
                "CZooKeeper", "Locking", .product(name: "Logging", package: "swift-log"), .serviceLifecycle, .metrics,
                .configuration,
            ],
            swiftSettings: settings
        ),
        .target(
            name: "ZooKeeperLocks",
            dependencies: [
                "Locking", "ZooKeeper", .product(name: "Logging", package: "swift-log"), .serviceLifecycle, .metrics,
                .tracing,
            ],
            swiftSettings: settings
        ),
        .target(
            name: "ZooKeeperTestKit",
            dependencies: ["Locking", "ZooKeeper", .subprocess],
            swiftSettings: settings
        ),
        // The only target that uses NIO.
        .target(
            name: "ZooKeeperFaultKit",
            dependencies: [
                "Locking", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit",
                .nioCore, .nioPosix,
            ],
            swiftSettings: settings
        ),
        // What the command-line tools read and write in the same way: durations, JSON lines, terminals.
        .target(
            name: "ToolArguments",
            dependencies: ["ZooKeeper", .argumentParser],
            swiftSettings: settings
        ),
        .executableTarget(
            name: "zklock",
            dependencies: [
                "Locking", "ProcessControl", "ToolArguments", "ZooKeeper", "ZooKeeperLocks",
                .argumentParser,
                .product(name: "Logging", package: "swift-log"),
            ],
            swiftSettings: settings
        ),
        .executableTarget(
            name: "fair-queue",
            dependencies: [
                "Locking", "ToolArguments", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", "ZooKeeperFaultKit",
                .argumentParser,
                .product(name: "Logging", package: "swift-log"),
                .subprocess,
            ],
            path: "examples/FairQueue",
            swiftSettings: settings
        ),
        .executableTarget(
            name: "leader-election",
            dependencies: [
                "ToolArguments", "ZooKeeper", "ZooKeeperLocks",
                .argumentParser,
            ],
            path: "examples/LeaderElection",
            swiftSettings: settings
        ),
        // Programs to copy from; `EverydayTests` runs them.
        .target(
            name: "Everyday", dependencies: ["ZooKeeper", "ZooKeeperLocks"], path: "examples/Everyday",
            // As the code of most users is built.
            swiftSettings: [.swiftLanguageMode(.v6)]
        ),
        // What the tests have in common.
        .target(
            name: "TestSupport",
            dependencies: [
                "Locking", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit",
                .product(name: "Logging", package: "swift-log"),
            ],
            path: "Tests/TestSupport",
            // As the tests that use it.
            swiftSettings: [.swiftLanguageMode(.v6)]),
        // A process for the tests to kill.
        .executableTarget(
            name: "test-worker",
            dependencies: [
                "ProcessControl", "ZooKeeper", "ZooKeeperLocks", .product(name: "Logging", package: "swift-log"),
            ],
            path: "Tests/Worker",
            swiftSettings: settings),
        // Our part in the tests with other libraries.
        .executableTarget(
            name: "interop-worker",
            dependencies: ["ZooKeeper", "ZooKeeperLocks", .product(name: "Logging", package: "swift-log")],
            path: "Tests/Interop/swift",
            swiftSettings: settings),
        // The folders of these are named as those of the sources; what they need of servers is in memory.
        .testTarget(
            name: "ZooKeeperTests",
            dependencies: [
                "Locking", "TestSupport", "ZooKeeper", "ZooKeeperTestKit",
                .product(name: "Logging", package: "swift-log"),
            ],
            swiftSettings: settings),
        .testTarget(
            name: "ZooKeeperLocksTests",
            dependencies: [
                "Everyday", "Locking", "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit",
                .configuration, .serviceLifecycle,
                .product("ServiceLifecycleTestKit", of: "swift-service-lifecycle", with: "ServiceLifecycleSupport"),
                .product("MetricsTestKit", of: "swift-metrics", with: "MetricsSupport"),
                .product("InMemoryTracing", of: "swift-distributed-tracing", with: "DistributedTracingSupport"),
            ],
            swiftSettings: settings),
        .testTarget(
            name: "ZooKeeperTestKitTests", dependencies: ["TestSupport", "ZooKeeper", "ZooKeeperTestKit"],
            swiftSettings: settings),
        .testTarget(
            name: "SimulationTests",
            dependencies: ["Locking", "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit"],
            // A search goes through hundreds of thousands of states, also in a debug build.
            swiftSettings: settings + [.unsafeFlags(["-O"])]),
        .testTarget(name: "ToolArgumentsTests", dependencies: ["ToolArguments"], swiftSettings: settings),
        .testTarget(
            name: "ZooKeeperFaultKitTests",
            dependencies: [
                "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", "ZooKeeperFaultKit",
                .nioCore, .nioPosix,
            ],
            swiftSettings: settings),
        .testTarget(
            name: "FairQueueTests",
            dependencies: [
                "fair-queue", "TestSupport", "ToolArguments", "ZooKeeperTestKit",
                .argumentParser,
            ],
            swiftSettings: settings
        ),
        .testTarget(
            name: "ZklockTests",
            dependencies: [
                "zklock", "ToolArguments", "ZooKeeper", "ZooKeeperLocks",
                .argumentParser,
            ],
            swiftSettings: settings
        ),
        // Real servers, real processes.
        .testTarget(
            name: "IntegrationTests",
            dependencies: [
                "Locking", "ProcessControl", "TestSupport", "ZooKeeper", "ZooKeeperFaultKit", "ZooKeeperLocks",
                "ZooKeeperTestKit",
                "fair-queue", "leader-election", "test-worker", "zklock",
                .product(name: "Logging", package: "swift-log"),
                .subprocess,
            ],
            // Without the other features: as the code of most users is built.
            swiftSettings: [.swiftLanguageMode(.v6)]
        ),
        // Real servers under faults.
        .testTarget(
            name: "FaultTests",
            dependencies: ["TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", "ZooKeeperFaultKit"],
            swiftSettings: [.swiftLanguageMode(.v6)]
        ),
        // Real programs that use other libraries.
        .testTarget(
            name: "InteropTests",
            dependencies: [
                "TestSupport", "ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", "interop-worker",
                .subprocess,
            ],
            swiftSettings: [.swiftLanguageMode(.v6)]
        ),
    ]
)
