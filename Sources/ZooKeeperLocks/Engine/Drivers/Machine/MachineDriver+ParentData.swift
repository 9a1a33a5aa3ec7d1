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
                guard PathMark.isBlank(data) else { return handler(.success(data)) }
                let fail: @Sendable (RequestFailure) -> Void = { handler(.failure($0)) }
                resolve(initialData, orFail: fail) { [self] newData in
                    session.submit(.set(path, data: newData, version: stat.version), deadline: deadline) {
                        [self] writeResult in
                        guard case .failure(let failure) = writeResult else { return handler(.success(newData)) }
                        if failure.code == .badVersion {
                            // Another client has written first, so its data applies.
                            return read(path, orWrite: newData, in: session, handler: handler)
                        }
                        fail(failure.requiringPermission("write", on: path))
                    }
                }
            case .success: handler(.failure(.unexpectedReply))
            case .failure(let failure): handler(.failure(failure))
            }
        }
    }

    /// Calls `body` with `initialData`, or with the result of ``QueueConfiguration/readInitialData``.
    func resolve(
        _ initialData: [UInt8], orFail fail: @escaping @Sendable (RequestFailure) -> Void,
        _ body: @escaping @Sendable ([UInt8]) -> Void
    ) {
        guard let read = configuration.readInitialData else { return body(initialData) }
        Task.detached {
            do throws(ZooKeeperError) { body(try await read()) } catch { fail(RequestFailure(error.code)) }
        }
    }

    func write(_ record: QueueMachine.HeadRecord, in queue: Int, _ entry: Entry?) {
        entry?.session.submit(record.request(on: path(ofQueue: queue)), deadline: deadline, owner: entry) {
            if case .success = $0 { entry?.post(.inQueue(queue, record.success)) }
        }
    }
}
