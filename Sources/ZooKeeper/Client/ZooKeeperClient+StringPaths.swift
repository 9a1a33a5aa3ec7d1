// Overloads that take a path as a string, and throw `invalidPath` if it is invalid. They are disfavoured so that
// existing calls and method references keep their meaning, and hidden from DocC so that symbol links stay unambiguous.

extension ZooKeeperClient {
    /// Calls `changes(of:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func changes(of path: String) throws(ZooKeeperError) -> ChangeSequence<(data: [UInt8], stat: Stat)?> {
        try changes(of: NodePath(path))
    }

    /// Calls `childrenChanges(of:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func childrenChanges(of path: String) throws(ZooKeeperError) -> ChangeSequence<[String]> {
        try childrenChanges(of: NodePath(path))
    }

    /// Calls `acl(of:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func acl(of path: String) async throws(ZooKeeperError) -> (acl: [ACL], stat: Stat) {
        try await self.acl(of: NodePath(path))
    }

    /// Calls `setACL(_:of:version:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func setACL(_ acl: [ACL], of path: String, version: Int32? = nil) async throws(ZooKeeperError) {
        try await setACL(acl, of: NodePath(path), version: version)
    }

    /// Calls `sync(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func sync(_ path: String) async throws(ZooKeeperError) {
        try await sync(NodePath(path))
    }

    /// Calls `getIfExists(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func getIfExists(_ path: String) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat)? {
        try await getIfExists(NodePath(path))
    }

    /// Calls `childrenIfExists(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func childrenIfExists(_ path: String) async throws(ZooKeeperError) -> [String]? {
        try await childrenIfExists(NodePath(path))
    }

    /// Calls `deleteIfExists(_:version:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func deleteIfExists(_ path: String, version: Int32? = nil) async throws(ZooKeeperError) {
        try await deleteIfExists(NodePath(path), version: version)
    }

    /// Calls `createIfMissing(_:data:mode:acl:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal) @discardableResult
    public func createIfMissing(
        _ path: String, data: [UInt8] = [], mode: CreateMode = .persistent, acl: [ACL] = [.open]
    ) async throws(ZooKeeperError) -> Bool {
        try await createIfMissing(NodePath(path), data: data, mode: mode, acl: acl)
    }

    /// Calls `create(_:data:mode:acl:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal) @discardableResult
    public func create(_ path: String, data: [UInt8] = [], mode: CreateMode = .persistent, acl: [ACL] = [.open])
        async throws(ZooKeeperError) -> (path: NodePath, stat: Stat)
    {
        try await create(NodePath(path), data: data, mode: mode, acl: acl)
    }

    /// Calls `ensureExists(_:mode:acl:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func ensureExists(_ path: String, mode: CreateMode = .container, acl: [ACL] = [.open])
        async throws(ZooKeeperError)
    {
        try await ensureExists(NodePath(path), mode: mode, acl: acl)
    }

    /// Calls `get(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func get(_ path: String) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat) {
        try await self.get(NodePath(path))
    }

    /// Calls `set(_:data:version:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal) @discardableResult
    public func set(_ path: String, data: [UInt8], version: Int32? = nil) async throws(ZooKeeperError) -> Stat {
        try await self.set(NodePath(path), data: data, version: version)
    }

    /// Calls `exists(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func exists(_ path: String) async throws(ZooKeeperError) -> Stat? {
        try await exists(NodePath(path))
    }

    /// Calls `children(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func children(_ path: String) async throws(ZooKeeperError) -> [String] {
        try await children(NodePath(path))
    }

    /// Calls `childrenAndStat(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func childrenAndStat(_ path: String) async throws(ZooKeeperError) -> (names: [String], stat: Stat) {
        try await childrenAndStat(NodePath(path))
    }

    /// Calls `delete(_:version:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func delete(_ path: String, version: Int32? = nil) async throws(ZooKeeperError) {
        try await delete(NodePath(path), version: version)
    }

    /// Calls `setOrCreate(_:data:acl:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func setOrCreate(_ path: String, data: [UInt8], acl: [ACL] = [.open]) async throws(ZooKeeperError) {
        try await setOrCreate(NodePath(path), data: data, acl: acl)
    }

    /// Calls `update(_:acl:_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal) @discardableResult
    public func update(
        _ path: String, acl: [ACL] = [.open], _ change: ([UInt8]?) throws -> [UInt8]
    ) async throws -> [UInt8] {
        try await update(NodePath(path), acl: acl, change)
    }

    /// Calls `getAndWatch(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func getAndWatch(_ path: String) async throws(ZooKeeperError) -> (data: [UInt8], stat: Stat, watch: Watch) {
        try await getAndWatch(NodePath(path))
    }

    /// Calls `existsAndWatch(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func existsAndWatch(_ path: String) async throws(ZooKeeperError) -> (stat: Stat?, watch: Watch) {
        try await existsAndWatch(NodePath(path))
    }

    /// Calls `childrenAndWatch(_:)` with the path given as a string.
    @_disfavoredOverload @_documentation(visibility: internal)
    public func childrenAndWatch(_ path: String) async throws(ZooKeeperError) -> (names: [String], watch: Watch) {
        try await childrenAndWatch(NodePath(path))
    }
}
