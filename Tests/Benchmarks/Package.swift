// swift-tools-version: 6.2
import PackageDescription

let package = Package(
    name: "benchmarks",
    dependencies: [.package(name: "swift-zookeeper-locks", path: "../..")],
    targets: [
        // Measures the package as its users see it: in a release build, through the public API only.
        .executableTarget(
            name: "contender",
            dependencies: [
                .product(name: "ZooKeeper", package: "swift-zookeeper-locks"),
                .product(name: "ZooKeeperLocks", package: "swift-zookeeper-locks"),
            ],
            swiftSettings: [.swiftLanguageMode(.v6)]
        ),
        // A separate executable, so that the other workloads need no optimized build of SwiftNIO, and compile against the
        // earlier release.
        .executableTarget(
            name: "kit-contender",
            dependencies: ["ZooKeeper", "ZooKeeperLocks", "ZooKeeperTestKit", "ZooKeeperFaultKit"].map {
                .product(name: $0, package: "swift-zookeeper-locks")
            },
            swiftSettings: [.swiftLanguageMode(.v6)]
        ),
    ]
)
