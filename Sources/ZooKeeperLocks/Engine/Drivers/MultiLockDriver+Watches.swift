import ZooKeeper

/// Watching the nodes that the machine of each queue waits for.
extension MultiLockDriver {
    func watch(_ name: String, _ question: QueueMachine.Question, in queue: Int, _ entry: Entry) {
        do {
            let isOwn = withCore { ContenderName.isName(name, of: $0.machine.uuid) }
            let (watch, progress) = try reserveWatch(on: name, in: queue, isOwn: isOwn, entry)
            guard keep(watch, of: entry) else { return }
            // This comes before any event of the same node, which another thread may have brought by now.
            if progress == .set { return putFirst(.inQueue(queue, question.event(.success(.done))), of: entry) }
            guard progress == .unasked else { return }
            let request = question.request(on: paths[queue], writing, watch: watch)
            entry.session.submit(request, deadline: deadline) { result in
                // Only data that was written after the node was created can contain a request.
                if isOwn, case .success(.data(let data, let stat)) = result, stat.version > 0,
                    let request = RevocationRequest(contendersData: data)
                {
                    entry.post(.inQueue(queue, .revocationRequested(name, request)))
                }
                entry.post(.inQueue(queue, question.event(result.map { _ in .done })))
            }
        } catch {
            entry.post(.inQueue(queue, question.event(.failure(error))))
        }
    }

    private func reserveWatch(
        on name: String, in queue: Int, isOwn: Bool, _ entry: Entry
    ) throws(RequestFailure) -> (id: WatchID, progress: Session.WatchProgress) {
        let handler = entry.watchEnded(in: queue)
        // The contender has to read the data of its own node, so it cannot share another contender's watch.
        guard !isOwn else {
            return (
                try entry.session.reserveWatch(on: paths[queue], child: name, by: .get, handler: handler), .unasked
            )
        }
        return try entry.session.joinWatch(on: paths[queue], child: name, handler: handler) {
            entry.post(.inQueue(queue, .watched(name, $0)))
        }
    }

    func listAndWatch(_ question: QueueMachine.Question, in queue: Int, _ entry: Entry) {
        do {
            let watch = try entry.session.reserveWatch(
                on: paths[queue], child: QueueMachine.allChildren, by: .children, handler: entry.watchEnded(in: queue))
            guard keepListWatch(watch, ofQueue: queue, of: entry) else { return }
            let request = question.request(on: paths[queue], writing, watch: watch)
            entry.session.submit(request, deadline: deadline) { result in
                entry.post(.inQueue(queue, question.event(result.map { .init($0, in: entry.session.id) })))
            }
        } catch {
            entry.post(.inQueue(queue, question.event(.failure(error))))
        }
    }
}

extension SessionEntry<MultiLockDriver> {
    fileprivate func watchEnded(in queue: Int) -> Session.WatchHandler {
        { [self] result in
            // The end of a session is reported separately.
            if case .success(let news) = result { post(.inQueue(queue, .changed(news.name, news.kind))) }
        }
    }
}
