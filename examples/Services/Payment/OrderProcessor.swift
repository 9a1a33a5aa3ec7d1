import ZooKeeperLocks

/// Processes payments and transfers. A message may be redelivered to any instance at any time.
struct OrderProcessor: Sendable {
    /// One lock for every order, account and article. Its znode exists only while it is in use.
    var locks: KeyedLock
    var services: Services
    var usesLocks: Bool

    func handle(_ order: Order) async throws {
        switch order {
        case .payment(let key, let account, let article):
            try await locked([key, "account-\(account)", "article-\(article)"]) { token in
                try await pay(key, account, article, token)
            }
        case .transfer(let key, let from, let to):
            try await locked([key, "account-\(from)", "account-\(to)"]) { token in
                try await transfer(key, from, to, token)
            }
        }
    }

    /// Runs `body` with the locks of everything that the message affects. They are acquired atomically to avoid
    /// deadlock.
    private func locked(_ keys: [String], _ body: (FencingToken?) async throws -> Void) async throws {
        guard usesLocks else { return try await body(nil) }
        while true {
            do {
                return try await locks.withLocks(keys) { lease in try await body(lease.fencingToken) }
            } catch {
                // Another instance may have continued this order. Retrying is safe because every step is idempotent.
                guard (error as? LockError)?.category == .lost || error is Ledger.StaleToken else { throw error }
            }
        }
    }

    private func pay(_ key: String, _ account: Int, _ article: Int, _ token: FencingToken?) async throws {
        guard try await services.orders.outcome(of: key, token: token) == nil else { return }
        // Another instance may have been killed halfway through this order, so every step must be idempotent.
        let hasMoney = try await services.accounts.covers(key, account, Order.price, token: token)
        let hasStock = try await services.stock.covers(key, article, 1, token: token)
        if hasMoney, hasStock {
            // Simulate the delay of an external payment authorization.
            try await Task.sleep(for: .milliseconds(100))
            try await services.accounts.apply(key, account, -Order.price, token: token)
            try await services.stock.apply(key, article, -1, token: token)
            try await services.orders.set(key, .paid, token: token)
        } else {
            try await services.accounts.revert(key, account, token: token)
            try await services.stock.revert(key, article, token: token)
            try await services.orders.set(key, .declined, token: token)
        }
    }

    private func transfer(_ key: String, _ from: Int, _ to: Int, _ token: FencingToken?) async throws {
        guard try await services.orders.outcome(of: key, token: token) == nil else { return }
        guard try await services.accounts.covers(key, from, Order.price, token: token) else {
            return try await services.orders.set(key, .declined, token: token)
        }
        try await services.accounts.apply(key, from, -Order.price, token: token)
        try await services.accounts.apply(key, to, Order.price, token: token)
        try await services.orders.set(key, .paid, token: token)
    }
}
