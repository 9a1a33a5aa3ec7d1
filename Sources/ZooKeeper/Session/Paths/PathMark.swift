/// The data that identifies a znode as one of a recipe's paths, or as a parent that a recipe has created.
///
/// Most of those are containers, which the servers delete with their data and do not reveal to clients.
package enum PathMark {
    /// The first line of the data.
    package static let line: [UInt8] = Array("zookeeper-locks 1\n".utf8)
    /// The data of a container that has nothing else to store.
    package static let blank: [UInt8] = line + Array("container\n".utf8)

    package static func isMarked(_ data: [UInt8]) -> Bool { data.starts(with: line) }

    /// The start of the line in which a lock records its last holder.
    package static let holderKey: [UInt8] = Array("head ".utf8)

    /// Returns whether a znode may have a mark. Its data must be as long as one, with any records that a recipe adds to
    /// it. A recipe changes that data only in a znode that has had a child, or that an application has created.
    package static func mayBeMarked(_ stat: Stat) -> Bool {
        let isUnchangedOrUsed = stat.version == 0 || stat.cversion != 0
        return (line.count...128).contains(Int(stat.dataLength)) && stat.ephemeralOwner == 0 && isUnchangedOrUsed
    }

    static func recordsHolder(_ data: [UInt8]) -> Bool { data.starts(with: line + holderKey) }

    /// Returns whether marked data has a recipe's settings, which are a number of permits or stripes.
    static func storesSettings(_ data: [UInt8]) -> Bool { data != line && data != blank && !recordsHolder(data) }

    /// Returns whether neither a recipe nor an application has stored anything in the znode with this data.
    package static func isBlank(_ data: [UInt8]) -> Bool { data.isEmpty || data == blank }
}
