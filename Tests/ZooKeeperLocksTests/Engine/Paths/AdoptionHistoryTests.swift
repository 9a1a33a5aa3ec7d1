import TestSupport
import Testing
import ZooKeeperLocks
import ZooKeeperTestKit

@testable import ZooKeeper

/// Checks the rule that a successful call has the same lasting effect, whether or not a lock created its znode first.
///
/// Each history mixes an application's writes with recipes and with the clean-up of containers. A model without locks
/// applies the writes that have succeeded.
@Suite(.lightweight) struct AdoptionHistoryTests {
    private struct Znode: Equatable {
        var data: [UInt8] = []
        var acl: [ACL] = [.open]
    }

    private enum Write: CaseIterable {
        case create, createIfMissing, ensureExists, set, setLarge, setOrCreate, update, setACL, delete, deleteIfExists
        case createInTransaction, setInTransaction, deleteInTransaction, guardedSet
    }

    private final class History {
        private static let paths = ["/a", "/b", "/a/x", "/b/x"]
        private static let acls: [[ACL]] = [
            [.open], [.open], [.open, .readable], [.digest(user: "u", password: "p"), .open],
        ]

        private let ensemble: MemoryEnsemble
        private let client: ZooKeeperClient
        private var random: SeededGenerator
        /// The znodes that the application has asked for. Their parents exist too.
        private var model: [String: Znode] = [:]
        /// The paths of the recipes that are held.
        private var held: [String] = []
        private var steps: [String] = []
        private(set) var adoptions = 0

        init(seed: UInt64, _ ensemble: MemoryEnsemble, _ client: ZooKeeperClient) {
            random = SeededGenerator(seed: seed)
            self.ensemble = ensemble
            self.client = client
            steps = ["seed \(seed)"]
        }

        func run(steps count: Int) async throws {
            for _ in 0..<count {
                switch Int.random(in: 0..<10, using: &random) {
                case 0..<3 where held.count < 2: try await useRecipe()
                case 3: await ensemble.deleteEmptyContainers()
                case 4 where held.isEmpty: try await ensemble.deleteEmptyContainers { try await writeToExistingZnode() }
                default: try await write(pick(Write.allCases), at: pick(Self.paths))
                }
            }
        }

        private func pick<Element>(_ elements: [Element]) -> Element {
            elements[Int.random(in: elements.indices, using: &random)]
        }

        /// A stale list also deletes a new znode that merely has a container's name, which no client can prevent.
        private func writeToExistingZnode() async throws {
            try await write(pick([.set, .setOrCreate, .update, .createIfMissing, .setACL]), at: pick(Self.paths))
        }

        /// Only a recipe that stores nothing in its own path can share that with the application.
        private func useRecipe() async throws {
            let recipe = pick(PathRecipe.allCases)
            let sharesPath = [.lock, .writeLock, .election].contains(recipe) && Bool.random(using: &random)
            let path = pick(Self.paths) + (sharesPath ? "" : "/\(recipe)")
            guard !held.contains(path) else { return }
            steps.append("\(recipe) at \(path)")
            let hasBegun = Promise<Void>()
            let mayEnd = Promise<Void>()
            let holder = Task { [client] in
                defer { hasBegun.resolve(()) }
                try await recipe.run(at: path, on: client) {
                    hasBegun.resolve(())
                    await mayEnd.value()
                }
            }
            await hasBegun.value()
            held.append(path)
            try await run(steps: Int.random(in: 0..<3, using: &random))
            held.removeLast()
            mayEnd.resolve(())
            try await holder.value
            steps.append("end of \(recipe)")
        }

        private func write(_ write: Write, at path: String) async throws {
            let length = write == .setLarge ? 70_000 : pick([1, 18, 28, 79])
            let new = Znode(data: [UInt8](repeating: UInt8(steps.count % 200), count: length), acl: pick(Self.acls))
            let before = try await client.getIfExists(path)
            let isLocks = before.map { PathMark.isMarked($0.data) } == true && model[path] == nil
            // A parent that the application has created only for its children is an ordinary znode too.
            if before != nil, !isLocks, model[path] == nil { model[path] = Znode() }
            let otherChildren = try await client.childrenIfExists(path)?.filter { $0 != KeeperChild.name }
            steps.append("\(write) at \(path), \(length) bytes, \(new.acl.count) ACL entries")
            do {
                try await perform(write, at: path, new)
                if isLocks { adoptions += 1 }
            } catch let error as ZooKeeperError {
                let isExpected =
                    switch error.code {
                    case .noNode: before == nil
                    case .nodeExists: model[path] != nil
                    case .notEmpty: otherChildren?.isEmpty == false
                    default: false
                    }
                #expect(isExpected, "\(error) after \(steps)")
            }
        }

        /// Performs the write, and then applies it to the model.
        private func perform(_ write: Write, at path: String, _ new: Znode) async throws {
            let old = model[path]
            var transaction = Transaction()
            switch write {
            case .create:
                try await client.create(path, data: new.data, acl: new.acl)
                #expect(old == nil, "\(steps)")
                model[path] = new
            case .createIfMissing:
                let isCreated = try await client.createIfMissing(path, data: new.data, acl: new.acl)
                #expect(isCreated == (old == nil), "\(steps)")
                model[path] = old ?? new
            case .ensureExists:
                try await client.ensureExists(path, mode: .persistent, acl: new.acl)
                model[path] = old ?? Znode(acl: new.acl)
            case .set, .setLarge:
                try await client.set(path, data: new.data)
                model[path, default: Znode()].data = new.data
            case .setOrCreate:
                try await client.setOrCreate(path, data: new.data, acl: new.acl)
                model[path, default: new].data = new.data
            case .update:
                try await client.update(path, acl: new.acl) { $0.map { $0 + [1] } ?? new.data }
                model[path, default: new].data = old.map { $0.data + [1] } ?? new.data
            case .setACL:
                try await client.setACL(new.acl, of: path)
                model[path, default: Znode()].acl = new.acl
            case .delete:
                try await client.delete(path)
                model[path] = nil
            case .deleteIfExists:
                try await client.deleteIfExists(path)
                model[path] = nil
            case .createInTransaction:
                transaction.check(.root)
                try transaction.create(path, data: new.data)
                let results = try await client.commit(transaction)
                #expect(old == nil && results == [.checked, .created(NodePath(unchecked: path))], "\(steps)")
                model[path] = Znode(data: new.data)
            case .setInTransaction:
                try transaction.set(path, data: new.data)
                try await client.commit(transaction)
                model[path, default: Znode()].data = new.data
            case .deleteInTransaction:
                try transaction.delete(path)
                transaction.check(.root)
                let results = try await client.commit(transaction)
                #expect(results == [.deleted, .checked], "\(steps)")
                model[path] = nil
            case .guardedSet:
                try transaction.set(path, data: new.data)
                try await client.lock("/guard").withLock { [client, transaction] lease in
                    _ = try await client.commit(lease.guard(transaction))
                }
                model[path, default: Znode()].data = new.data
            }
        }

        func compareWithModel() async throws {
            for _ in 0..<5 { await ensemble.deleteEmptyContainers() }
            for path in Self.paths {
                var found: Znode?
                if let data = try await client.getIfExists(path)?.data {
                    // A znode that has got no data keeps the lock's mark, which counts as empty.
                    found = Znode(data: PathMark.isMarked(data) ? [] : data, acl: try await client.acl(of: path).acl)
                }
                // A parent that only its children have required is empty, or missing once they are.
                let expected = model[path] ?? (found == nil ? nil : Znode())
                #expect(found == expected, "\(path) after \(steps)")
            }
        }
    }

    @Test func successfulWritesHaveTheEffectsThatTheyHaveWithoutLocks() async throws {
        var adoptions = 0
        let seeds = 0..<UInt64(TestSelection.size(200, quick: 40))
        for seed in seeds {
            let ensemble = MemoryEnsemble(tickTime: .seconds(30), containerCheckInterval: .seconds(86_400))
            try await ensemble.with(MemoryEnsemble.testConfiguration) { client in
                let history = History(seed: seed, ensemble, client)
                try await history.run(steps: 12)
                try await history.compareWithModel()
                adoptions += history.adoptions
            }
        }
        #expect(adoptions > seeds.count / 2)
    }
}
