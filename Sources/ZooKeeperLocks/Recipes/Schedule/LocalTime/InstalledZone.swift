import ZooKeeper
import _ZooKeeperMutex

#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

#if canImport(Glibc)
import Glibc
#elseif canImport(Musl)
import Musl
#endif

/// A time zone in the installed `tzdata`, whose rules cron follows too. Foundation's are compiled into the toolchain.
package final class InstalledZone: Sendable {
    /// A long-running process must notice an update, or it would disagree with the processes that start later.
    private static let rereadInterval: Duration = .seconds(60)

    /// The zones by their paths. Thousands of schedules can have the same one.
    private static let known: Locked<[String: InstalledZone]> = Locked([:])
    private static let maximumKnownCount: Int = 1024

    private let path: String
    private let latest: Locked<(file: ZoneFile, readAt: Uptime)>

    /// The directory of the zones' files.
    package static var directory: String {
        getenv("TZDIR").flatMap { $0.pointee == 0 ? nil : String(cString: $0) } ?? "/usr/share/zoneinfo"
    }

    /// Returns the clock of a zone, or `nil` if there is no valid file for the name.
    ///
    /// UTC ignores its file, which an image replaces if it copies another zone to the link `/etc/localtime`.
    package static func clock(named name: String) -> LocalClock? {
        guard !isUTC(name) else { return LocalClock { _ in 0 } }
        guard let zone = zone(named: name) else { return nil }
        return LocalClock { zone.file.offset(at: $0 / Milliseconds.second) }
    }

    /// Returns whether `name` is one of the names that `tzdata` has for UTC.
    package static func isUTC(_ name: String) -> Bool {
        let alias = name.trimmingPrefix("posix/").trimmingPrefix("right/").trimmingPrefix("Etc/")
        return ["UTC", "UCT", "Universal", "Zulu", "GMT", "GMT0", "GMT+0", "GMT-0", "Greenwich"].contains(alias)
    }

    private static func zone(named name: String) -> InstalledZone? {
        guard !name.hasPrefix("/"), !name.contains("..") else { return nil }
        let path = "\(directory)/\(name)"
        if let zone = known.withLock({ $0[path] }) { return zone }
        guard let zone = InstalledZone(at: path) else { return nil }
        known.withLock { known in
            if known.count == maximumKnownCount { known = [:] }
            known[path] = zone
        }
        return zone
    }

    private init?(at path: String) {
        guard let file = Self.read(path) else { return nil }
        self.path = path
        latest = Locked((file, .now))
    }

    /// Returns the name of the zone that `text` spells in any case, or `nil` if none is installed. UTC needs no file.
    package static func name(matching text: String) -> String? {
        if text.uppercased() == "UTC" { return "UTC" }
        if clock(named: text) != nil { return text }
        var components: [String] = []
        for wanted in text.lowercased().split(separator: "/", omittingEmptySubsequences: false) {
            let entries = try? FileManager.default.contentsOfDirectory(
                atPath: ([directory] + components).joined(separator: "/"))
            guard let entry = entries?.first(where: { $0.lowercased() == wanted }) else { return nil }
            components.append(entry)
        }
        let name = components.joined(separator: "/")
        return clock(named: name) == nil ? nil : name
    }

    private var file: ZoneFile {
        latest.withLock { latest in
            if .now - latest.readAt >= Self.rereadInterval { latest = (Self.read(path) ?? latest.file, .now) }
            return latest.file
        }
    }

    private static func read(_ path: String) -> ZoneFile? {
        FileManager.default.contents(atPath: path).flatMap { ZoneFile([UInt8]($0)) }
    }
}
