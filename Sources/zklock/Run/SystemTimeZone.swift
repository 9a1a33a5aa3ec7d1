import ArgumentParser
import FoundationEssentials
import Glibc
import ZooKeeper
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// This machine's time zone, and the installed ones. Foundation's would add ICU to the executable.
enum SystemTimeZone {
    /// How the description of a schedule refers to the time zone of whichever machine runs the job.
    static let unnamed = "local time"

    /// Returns the clock of a zone, or this machine's for `nil`. Like the C library, it uses UTC for an unknown name.
    static func clock(of name: String?) -> LocalClock {
        if let name { return InstalledZone.clock(named: name) ?? LocalClock { _ in 0 } }
        // An empty TZ selects UTC too.
        let setting = getenv("TZ").map { String(String(cString: $0).trimmingPrefix(":")) }
        if let setting, setting.isEmpty || InstalledZone.isUTC(setting) { return LocalClock { _ in 0 } }
        // Only the C library knows all the ways in which a machine's zone can be set.
        tzset()
        return LocalClock { instant in
            var time = Int(instant / 1000)
            var local = tm()
            localtime_r(&time, &local)
            return local.tm_gmtoff
        }
    }

    /// The value of `TZ` if it is set, and otherwise the file that `/etc/localtime` links to.
    static var configured: String? {
        guard getenv("TZ") == nil else { return Environment["TZ"] }
        let target = try? FileManager.default.destinationOfSymbolicLink(atPath: "/etc/localtime")
        return target.map { $0.hasPrefix("/") ? $0 : "/etc/\($0)" }
    }

    /// Returns whether the C library would silently use UTC for a value of `TZ` that means another zone.
    static func isMissing(_ setting: String) -> Bool {
        let name = setting.drop { $0 == ":" }
        let isUTC = InstalledZone.isUTC(String(name.split(separator: "/").last ?? "UTC"))
        // A POSIX rule, such as CET-1CEST or <+03>-3, has an offset after its abbreviation and needs no file.
        let rest = name.hasPrefix("<") ? name.drop { $0 != ">" }.dropFirst() : name.drop(while: \.isLetter)
        let isRule = name.count - rest.count >= 3 && rest.drop(while: "+-".contains).first?.isNumber == true
        return !isUTC && !isRule
            && !isZoneFile(name.hasPrefix("/") ? String(name) : "\(InstalledZone.directory)/\(name)")
    }

    private static func isZoneFile(_ path: String) -> Bool {
        SavedText.bytes(ofFile: path)?.starts(with: "TZif".utf8) == true
    }

    /// Returns the name of the time zone that `text` stands for.
    static func validated(_ text: String) throws -> String {
        guard let name = InstalledZone.name(matching: text.unquoted) else {
            throw ValidationError(
                "there is no such time zone in \(InstalledZone.directory): use a name such as Europe/Berlin, or install tzdata"
            )
        }
        return name
    }
}
