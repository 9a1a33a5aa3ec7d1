# The Swift Package Index builds the manual on macOS, where the package does not need ZooKeeper's C client.
version: 1
builder:
  configs:
    - documentation_targets: [ZooKeeperLocks, ZooKeeper, ZooKeeperTestKit]
