import ArgumentParser
import FoundationEssentials
import Glibc
import ZooKeeperLocks
import _ZooKeeperToolArguments

/// The C library's time zones, which are the ones that cron uses. Foundation's would add ICU to the executable.
enum SystemTimeZone {
    /// How the description of a schedule refers to the time zone of whichever machine runs the job.
    static let unnamed = "local time"

    /// The clock of the process's current time zone. Read it only inside ``use(_:_:)``.
    static let clock = LocalClock(secondsFromUTC: secondsFromUTC)

    /// Returns the offset of the process's current time zone at an instant, which is in milliseconds since 1970.
    static func secondsFromUTC(at instant: Int64) -> Int {
        var time = Int(instant / 1000)
        var local = tm()
        localtime_r(&time, &local)
        return local.tm_gmtoff
    }

    private static var directory: String { Environment["TZDIR"] ?? "/usr/share/zoneinfo" }

    /// The value of `TZ` if it is set, and otherwise the file that `/etc/localtime` links to.
    static var configured: String? {
        guard getenv("TZ") == nil else { return Environment["TZ"] }
        let target = try? FileManager.default.destinationOfSymbolicLink(atPath: "/etc/localtime")
        return target.map { $0.hasPrefix("/") ? $0 : "/etc/\($0)" }
    }

    /// Returns whether the C library would silently use UTC for a value of `TZ` that means another zone.
    static func isMissing(_ setting: String) -> Bool {
        let name = setting.drop { $0 == ":" }
        let isUTC = ["UTC", "GMT", "UCT", "Universal", "Zulu"].contains(name.split(separator: "/").last ?? "UTC")
        // A POSIX rule, such as CET-1CEST or <+03>-3, has an offset after its abbreviation and needs no file.
        let rest = name.hasPrefix("<") ? name.drop { $0 != ">" }.dropFirst() : name.drop(while: \.isLetter)
        let isRule = name.count - rest.count >= 3 && rest.drop(while: "+-".contains).first?.isNumber == true
        return !isUTC && !isRule && !isZoneFile(name.hasPrefix("/") ? String(name) : "\(directory)/\(name)")
    }

    private static func isZoneFile(_ path: String) -> Bool {
        SavedText.bytes(ofFile: path)?.starts(with: "TZif".utf8) == true
    }

    /// Returns `name` if it is a time zone. The C library would silently use UTC for any other name.
    static func validated(_ name: String) throws -> String {
        let isName = !name.hasPrefix("/") && !name.contains("..")
        let isZone = isName && isZoneFile("\(directory)/\(name)")
        guard isZone || name == "UTC" else {
            throw ValidationError(
                "there is no such time zone in \(directory): use a name such as Europe/Berlin, or install tzdata")
        }
        return name
    }

    /// Runs `body` with the process's time zone set to `name`, unless that is `nil`.
    static func use<R>(_ name: String?, _ body: () -> R) -> R {
        let previous = getenv("TZ").flatMap { strdup($0) }
        if let name { setenv("TZ", name, 1) }
        tzset()
        defer {
            // The command inherits the environment.
            if let previous { setenv("TZ", previous, 1) } else { unsetenv("TZ") }
            free(previous)
            tzset()
        }
        return body()
    }
}
