// swift-tools-version: 6.2
import PackageDescription

let settings: [SwiftSetting] = [
    .swiftLanguageMode(.v6),
    .enableUpcomingFeature("ExistentialAny"),
    .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
    .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]

extension Target.Dependency {
    static let argumentParser = product(name: "ArgumentParser", package: "swift-argument-parser")
    static let configuration = product(name: "Configuration", package: "swift-configuration")
    static let faultKit = product(name: "ZooKeeperFaultKit", package: "swift-zookeeper-locks")
    static let httpClient = product(name: "AsyncHTTPClient", package: "async-http-client")
    static let httpTypes = product(name: "HTTPTypes", package: "swift-http-types")
    static let hummingbird = product(name: "Hummingbird", package: "hummingbird")
    static let hummingbirdCore = product(name: "HummingbirdCore", package: "hummingbird")
    static let sqlite = product(name: "GRDB", package: "GRDB.swift")
    static let locks = product(name: "ZooKeeperLocks", package: "swift-zookeeper-locks")
    static let logging = product(name: "Logging", package: "swift-log")
    static let metrics = product(name: "CoreMetrics", package: "swift-metrics")
    static let nioCore = product(name: "NIOCore", package: "swift-nio")
    static let nioHTTP1 = product(name: "NIOHTTP1", package: "swift-nio")
    static let serviceLifecycle = product(name: "ServiceLifecycle", package: "swift-service-lifecycle")
    static let subprocess = product(name: "Subprocess", package: "swift-subprocess")
    static let testKit = product(name: "ZooKeeperTestKit", package: "swift-zookeeper-locks")
    static let unixSignals = product(name: "UnixSignals", package: "swift-service-lifecycle")
    static let zookeeper = product(name: "ZooKeeper", package: "swift-zookeeper-locks")
}

extension Target {
    static func example(
        _ name: String, in folder: String, _ others: [Dependency] = [], exclude: [String] = [],
        resources: [Resource]? = nil
    ) -> Target {
        .executableTarget(
            name: name,
            dependencies: ["ExampleSupport", .argumentParser, .locks, .sqlite, .zookeeper] + others,
            path: folder,
            exclude: ["README.md"] + exclude,
            resources: resources,
            swiftSettings: settings
        )
    }
}

let package = Package(
    name: "services",
    dependencies: [
        .package(name: "swift-zookeeper-locks", path: "../.."),
        .package(url: "https://github.com/apple/swift-argument-parser", from: "1.6.1"),
        .package(url: "https://github.com/apple/swift-configuration", from: "1.0.0", traits: []),
        .package(url: "https://github.com/apple/swift-http-types", from: "1.8.0", traits: []),
        .package(url: "https://github.com/apple/swift-log", from: "1.11.0"),
        .package(url: "https://github.com/apple/swift-metrics", from: "2.10.1"),
        .package(url: "https://github.com/apple/swift-nio", from: "2.101.0"),
        .package(url: "https://github.com/groue/GRDB.swift", from: "7.10.0"),
        .package(url: "https://github.com/hummingbird-project/hummingbird", from: "2.28.1", traits: ["FullFoundation"]),
        .package(url: "https://github.com/swift-server/async-http-client", from: "1.30.0"),
        .package(url: "https://github.com/swift-server/swift-service-lifecycle", from: "2.8.0"),
        .package(url: "https://github.com/swiftlang/swift-subprocess", from: "1.0.0", traits: []),
    ],
    targets: [
        // Code shared by the examples: servers, child processes, the database and output.
        .target(
            name: "ExampleSupport",
            dependencies: [
                .argumentParser, .configuration, .logging, .sqlite, .subprocess, .testKit, .unixSignals, .zookeeper,
            ],
            path: "ExampleSupport",
            swiftSettings: settings
        ),
        .example(
            "flash-sale", in: "FlashSale",
            [.httpClient, .hummingbird, .nioCore, .nioHTTP1, .serviceLifecycle, .unixSignals],
            exclude: ["page.png"], resources: [.embedInCode("page.html")]),
        .example("herd", in: "Herd"),
        .example(
            "lock-service", in: "LockService",
            [
                .httpClient, .httpTypes, .hummingbird, .hummingbirdCore, .logging, .nioCore, .nioHTTP1,
                .serviceLifecycle, .unixSignals,
            ],
            exclude: ["alerts.yaml", "lock.py"], resources: [.embedInCode("openapi.yaml")]),
        .example(
            "monitored-service", in: "Monitoring", [.hummingbird, .logging, .metrics, .nioCore, .serviceLifecycle]),
        .example("nightly-report", in: "NightlyReport"),
        .example(
            "order-service", in: "OrderService",
            [.httpClient, .hummingbird, .logging, .nioCore, .nioHTTP1, .serviceLifecycle, .unixSignals]),
        .example("payment", in: "Payment"),
        .example("row-workers", in: "RowWorkers"),
        .example("soak", in: "Soak", [.faultKit, .logging, .serviceLifecycle, .subprocess, .testKit, .unixSignals]),
        // The tests run the executables, so they depend on them to have them built.
        .testTarget(
            name: "ServicesTests",
            dependencies: [
                "flash-sale", "herd", "lock-service", "monitored-service", "nightly-report", "order-service", "payment",
                "row-workers", "soak", "ExampleSupport",
                .faultKit, .httpClient, .hummingbird, .sqlite, .locks, .logging, .nioCore, .nioHTTP1, .serviceLifecycle,
                .subprocess, .testKit,
                .unixSignals, .zookeeper,
            ],
            path: "Tests",
            exclude: ["lock_test.py", "requirements.txt"],
            swiftSettings: settings
        ),
    ]
)
