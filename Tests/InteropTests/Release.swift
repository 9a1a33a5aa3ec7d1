/// A released version of this library that the current code must be able to run alongside.
struct Release: Sendable, Equatable, CustomStringConvertible {
    var version: String
    var commit: String

    /// The last release without start records, result stores, shards and job sets.
    static let version2 = Release(version: "2.0.0", commit: "c1a55d9")

    /// The first release and the latest two. `Tests/Programs/Interop/build-released` reads the commits from this file.
    static let tested = [
        Release(version: "0.1.0", commit: "ab52edc"), version2, Release(version: "3.0.0", commit: "f7fe6383"),
    ]

    var description: String { version }
}
