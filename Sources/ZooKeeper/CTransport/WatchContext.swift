#if canImport(Glibc) && (CTransport || !NIOTransport)
/// The integer context that the C client passes back with each watch event.
///
/// On every session event, the C client (3.8.0) collects the contexts of all watches and compares each with all those
/// collected so far. With 60,000 distinct contexts, that took five seconds. Only a few watches therefore get a unique
/// context, which allows a direct lookup. The others share one context for each of the C client's watch lists, and are
/// looked up by path.
enum WatchContext {
    /// The watch with this key.
    case key(UInt64)
    case path(WatchTable.List)

    private static let uniqueContextLimit = 256
    /// The first value above all possible keys.
    private static let first: UInt64 = 1 << SlotArray<Void>.keyBits
    private static let lists: [WatchTable.List] = [.data, .exists, .children]

    init(_ watch: WatchID, in list: WatchTable.List) {
        self = watch.slot < Self.uniqueContextLimit ? .key(watch.key) : .path(list)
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
#endif
