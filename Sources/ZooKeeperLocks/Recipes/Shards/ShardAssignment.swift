/// Which instance is to run which shard. It is a pure value, with no clock or I/O.
///
/// It is only a plan: the election of a shard decides who runs it. Each member assigns shards only to itself, and then
/// asks their owners for them. An instance that has died therefore receives nothing.
struct ShardAssignment: Codable, Hashable, Sendable {
    struct Member: Codable, Hashable, Sendable {
        enum State: String, Codable, Sendable {
            case active
            /// It has not taken its share of the free shards in time, or has no room for it. It keeps its other shards, which
            /// count for no share.
            case unresponsive
            case leaving
        }

        /// The name of the member's znode.
        var name: String
        var state: State = .active
        /// The shards that count for its share. Other members take the last ones, which it has had for the shortest time.
        var shards: [Int] = []
        /// Shards for which it keeps waiting, because their owner does not stop. They count for no share.
        var blocked: [Int] = []
        /// Shards that it has given up for any other member to take.
        var offered: [Int] = []
    }

    /// What one member knows when it updates the assignment.
    struct Situation: Sendable {
        var name: String
        /// The members whose znodes exist. They must have been listed after the assignment was read.
        var liveNames: Set<String>
        /// The shards that the member runs, which it prefers among the free ones.
        var running: Set<Int> = []
        /// The shards for which it has waited too long.
        var overdue: Set<Int> = []
        /// The shards for which it has had no room for too long, or `nil` if it may take further shards.
        var withoutRoom: Set<Int>?
        /// The shards that should run elsewhere.
        var unwanted: Set<Int> = []
        /// Whether this assignment has left shards unassigned for too long.
        var isStalled: Bool = false
    }

    static let currentVersion: Int = 1

    private(set) var version: Int = currentVersion
    let count: Int
    private(set) var members: [Member] = []

    init(count: Int) { self.count = count }

    /// Whether a decoded value is one that this release could have written.
    var isValid: Bool {
        let all = members.flatMap { $0.shards + $0.blocked + $0.offered }
        return version == Self.currentVersion && Set(all).count == all.count && all.allSatisfy { $0 >= 0 && $0 < count }
    }

    /// The shards that are free or offered.
    var unassignedShards: Set<Int> { Set(0..<count).subtracting(members.flatMap { $0.shards + $0.blocked }) }

    func hasMember(among names: Set<String>) -> Bool { members.contains { names.contains($0.name) } }

    func shards(of name: String) -> Set<Int> {
        members.first { $0.name == name }.map { Set($0.shards + $0.blocked) } ?? []
    }

    /// Frees the shards of a member, which stays listed for as long as its work may run.
    mutating func leave(_ name: String) {
        guard let own = members.firstIndex(where: { $0.name == name }) else { return }
        members[own] = Member(name: name, state: .leaving)
    }

    /// Frees the shards of the members that have ended, and lets one member take its share.
    mutating func update(in situation: Situation) {
        members.removeAll { !situation.liveNames.contains($0.name) }
        if !hasMember(among: [situation.name]) { members.append(Member(name: situation.name)) }
        guard let own = members.firstIndex(where: { $0.name == situation.name }) else { return }
        members[own].state = .active
        let assigned = members[own].shards + members[own].blocked
        members[own].shards = assigned.filter { !situation.overdue.contains($0) }
        members[own].blocked = assigned.filter(situation.overdue.contains)
        if let withoutRoom = situation.withoutRoom, activeIndices.count > 1 {
            members[own].state = .unresponsive
            members[own].shards.removeAll(where: withoutRoom.contains)
            return
        }
        if situation.isStalled { skipUnresponsiveMembers(except: own) }
        offer(situation.unwanted, from: own)
        takeFreeShards(for: own, preferring: situation.running, avoiding: situation.unwanted)
        takeOfferedShards(for: own, avoiding: situation.unwanted)
        takeSurplus(for: own, avoiding: situation.unwanted)
    }

    // MARK: Shares

    private var activeIndices: [Int] { members.indices.filter { members[$0].state == .active } }

    /// The number of shards that every active member gets, and how many members get one more.
    private var evenShare: (quotient: Int, remainder: Int) {
        let excluded = members.reduce(0) { $0 + $1.blocked.count + ($1.state == .active ? 0 : $1.shards.count) }
        return (count - excluded).quotientAndRemainder(dividingBy: activeIndices.count)
    }

    /// Returns how many more shards an active member should have. The first members to take a larger share keep it.
    private func shortfall(of index: Int) -> Int {
        let (smallShare, largeShareCount) = evenShare
        let othersWithMore = activeIndices.count { $0 != index && members[$0].shards.count > smallShare }
        let share = othersWithMore < largeShareCount ? smallShare + 1 : smallShare
        return max(0, share - members[index].shards.count)
    }

    // MARK: Steps of an update

    private mutating func skipUnresponsiveMembers(except own: Int) {
        let late = activeIndices.filter { $0 != own && shortfall(of: $0) > 0 }
        for index in late { members[index].state = .unresponsive }
        for index in members.indices { members[index].offered = [] }
    }

    private mutating func offer(_ unwanted: Set<Int>, from own: Int) {
        guard activeIndices.count > 1 else { return members[own].offered = [] }
        members[own].offered += members[own].shards.filter(unwanted.contains)
        members[own].shards.removeAll(where: unwanted.contains)
    }

    private mutating func takeFreeShards(for own: Int, preferring running: Set<Int>, avoiding unwanted: Set<Int>) {
        let used = Set(members.flatMap { $0.shards + $0.blocked + $0.offered })
        let free = (0..<count).filter { !used.contains($0) && !unwanted.contains($0) }
        let inOrder = free.filter(running.contains) + free.filter { !running.contains($0) }
        let taken = inOrder.prefix(shortfall(of: own))
        members[own].shards += taken
    }

    private mutating func takeOfferedShards(for own: Int, avoiding unwanted: Set<Int>) {
        let smallShare = evenShare.quotient
        for index in members.indices where index != own {
            while members[own].shards.count <= smallShare,
                let position = members[index].offered.lastIndex(where: { !unwanted.contains($0) })
            {
                let shard = members[index].offered.remove(at: position)
                // The member that has offered it may take another shard in return.
                members[own].shards.insert(shard, at: 0)
            }
        }
    }

    /// Takes shards from the members that have the most.
    private mutating func takeSurplus(for own: Int, avoiding unwanted: Set<Int>) {
        let active = activeIndices
        for _ in 0..<shortfall(of: own) {
            guard let richest = active.max(by: { members[$0].shards.count < members[$1].shards.count }),
                members[richest].shards.count > members[own].shards.count + 1,
                let position = members[richest].shards.lastIndex(where: { !unwanted.contains($0) })
            else { return }
            let shard = members[richest].shards.remove(at: position)
            members[own].shards.append(shard)
        }
    }
}
