// See `ZooKeeperClient+StringPaths.swift` for why these overloads are disfavoured and hidden from DocC.

extension Transaction {
    /// Calls `create(_:data:mode:acl:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public mutating func create(
        _ path: String, data: [UInt8] = [], mode: CreateMode = .persistent, acl: [ACL] = [.open]
    ) throws(ZooKeeperError) {
        try create(NodePath(path), data: data, mode: mode, acl: acl)
    }

    /// Calls `delete(_:version:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public mutating func delete(_ path: String, version: Int32? = nil) throws(ZooKeeperError) {
        try delete(NodePath(path), version: version)
    }

    /// Calls `set(_:data:version:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public mutating func set(_ path: String, data: [UInt8], version: Int32? = nil) throws(ZooKeeperError) {
        try self.set(NodePath(path), data: data, version: version)
    }

    /// Calls `check(_:version:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public mutating func check(_ path: String, version: Int32? = nil) throws(ZooKeeperError) {
        try check(NodePath(path), version: version)
    }
}
