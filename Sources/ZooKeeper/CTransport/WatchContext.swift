/// The number that the C client returns with each event of a watch.
///
/// At each event of the session, the C client (3.8.0) collects the numbers of all watches, and compares each with all
/// that it has collected so far: 60,000 different ones took it five seconds. So only a few watches have a number of
/// their own, by which they are found at once. The others share one number for each list that the C client has, and are
/// found by their path.
enum WatchContext {
    /// The watch with this key.
    case key(UInt64)
    case path(WatchTable.List)

    private static let ownNumbers = 256
    /// The first number after all possible keys.
    private static let first: UInt64 = 1 << SlotArray<Void>.keyBits
    private static let lists: [WatchTable.List] = [.data, .exists, .children]

    init(_ watch: WatchID, in list: WatchTable.List) {
        self = watch.slot < Self.ownNumbers ? .key(watch.key) : .path(list)
    }

    init(number: UInt64) {
        let index = Int(clamping: number &- Self.first)
        self = number >= Self.first && Self.lists.indices.contains(index) ? .path(Self.lists[index]) : .key(number)
    }

    var number: UInt64 {
        switch self {
        case .key(let key): key
        case .path(let list): Self.first + UInt64(Self.lists.firstIndex(of: list) ?? 0)
        }
    }
}
