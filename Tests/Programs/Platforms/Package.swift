// swift-tools-version: 6.2
import PackageDescription

// A user's package that connects without the C client. `Tests/Checks/without-c-client` and the GitHub workflow build it.
let package = Package(
    name: "take-lock",
    platforms: [.macOS(.v15)],
    dependencies: [.package(name: "swift-zookeeper-locks", path: "../../..", traits: ["NIOTransport"])],
    targets: [
        .executableTarget(
            name: "take-lock",
            dependencies: [
                .product(name: "ZooKeeper", package: "swift-zookeeper-locks"),
                .product(name: "ZooKeeperLocks", package: "swift-zookeeper-locks"),
            ])
    ]
)
