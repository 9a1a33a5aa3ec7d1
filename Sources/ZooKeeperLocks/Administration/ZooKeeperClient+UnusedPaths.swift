package import ZooKeeper

extension ZooKeeperClient {
    /// Makes one attempt to delete a tool's temporary path, unless it has children or an application's data.
    package func deleteIfUnused(_ path: NodePath) async {
        guard let (data, stat) = try? await get(path), PathMark.isBlank(data) || ParentData(data).isDisposable(data)
        else {
            return
        }
        try? await direct.delete(path, version: stat.version)
    }
}
