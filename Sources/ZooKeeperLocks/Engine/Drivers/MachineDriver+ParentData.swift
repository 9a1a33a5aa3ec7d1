import ZooKeeper

extension MachineDriver {
    /// Reads the data of a recipe's path. If the znode is empty, because it was created manually or as the parent of
    /// another path, writes `initialData` to it first.
    func read(
        _ path: NodePath, orWrite initialData: [UInt8], in session: Session,
        handler: @escaping @Sendable (Result<[UInt8], RequestFailure>) -> Void
    ) {
        session.submit(.get(path, watch: nil), deadline: deadline) { [self] result in
            switch result {
            case .success(.data(let data, let stat)):
                guard data.isEmpty else { return handler(.success(data)) }
                session.submit(.set(path, data: initialData, version: stat.version), deadline: deadline) {
                    [self] result in
                    switch result {
                    case .success: handler(.success(initialData))
                    case .failure(let failure) where failure.code == .badVersion:
                        read(path, orWrite: initialData, in: session, handler: handler)
                    case .failure(let failure): handler(.failure(failure.requiringPermission("write", on: path)))
                    }
                }
            case .success: handler(.failure(.unexpectedReply))
            case .failure(let failure): handler(.failure(failure))
            }
        }
    }

    func write(_ record: QueueMachine.HeadRecord, in queue: Int, _ entry: Entry?) {
        entry?.session.submit(record.request(on: path(ofQueue: queue)), deadline: deadline, owner: entry) {
            if case .success = $0 { entry?.post(.inQueue(queue, record.success)) }
        }
    }
}
