import ZooKeeper

extension QueueDriver {
    func listAndWatch(_ question: QueueMachine.Question, _ entry: Entry) {
        do {
            let watch = try entry.session.reserveWatch(
                on: path, child: QueueMachine.allChildren, by: .children, handler: entry.watchEnded)
            guard keepListWatch(watch, of: entry) else { return }
            let request = question.request(on: path, .init(acl: options.acl), watch: watch)
            entry.session.submit(request, deadline: deadline) { result in
                entry.post(question.event(result.map { .init($0, in: entry.session.id) }))
            }
        } catch {
            entry.post(question.event(.failure(error)))
        }
    }

    func watch(_ name: String, _ question: QueueMachine.Question, _ entry: Entry) {
        do {
            // The contender has to read the data of its own node, so it cannot share another contender's watch.
            let isOwn = withCore { $0.machine.isOwn(name) }
            let (watch, progress) = try isOwn ? watchAlone(name, entry) : watchWithOthers(name, entry)
            guard keep(watch, of: entry) else { return }
            if progress == .set { return putFirst(question.event(.success(.done)), of: entry) }
            guard progress == .unasked else { return }
            let request = question.request(on: path, .init(acl: options.acl), watch: watch)
            entry.session.submit(request, deadline: deadline) { result in
                // Only data that was written after the node was created can contain a request.
                if isOwn, case .success(.data(let data, let stat)) = result, stat.version > 0,
                    let request = RevocationRequest(contendersData: data)
                {
                    entry.post(.revocationRequested(name, request))
                }
                entry.post(question.event(result.map { _ in .done }))
            }
        } catch {
            entry.post(question.event(.failure(error)))
        }
    }

    private func watchAlone(
        _ name: String, _ entry: Entry
    ) throws(RequestFailure) -> (id: WatchID, progress: Session.WatchProgress) {
        (try entry.session.reserveWatch(on: path, child: name, by: .get, handler: entry.watchEnded), .unasked)
    }

    /// Shares the watch of another contender if there is one, and then needs no request of its own. If that watch is
    /// not set yet, the answer is posted when it arrives.
    private func watchWithOthers(
        _ name: String, _ entry: Entry
    ) throws(RequestFailure) -> (id: WatchID, progress: Session.WatchProgress) {
        try entry.session.joinWatch(on: path, child: name, handler: entry.watchEnded) {
            entry.post(.watched(name, $0))
        }
    }
}

extension SessionEntry<QueueDriver> {
    fileprivate var watchEnded: Session.WatchHandler {
        { [self] result in
            // The end of a session is reported separately.
            if case .success(let news) = result { post(.changed(news.name, news.kind)) }
        }
    }
}
