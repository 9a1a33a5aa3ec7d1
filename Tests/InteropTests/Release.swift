/// A released version of this library that the current code must be able to run alongside.
struct Release: Sendable, Equatable, CustomStringConvertible {
    var version: String
    var commit: String

    /// The first release and the latest two. `Tests/Programs/Interop/build-released` reads the commits from this list.
    static let tested = [
        Release(version: "0.1.0", commit: "ab52edc"), Release(version: "1.0.2", commit: "2be9f0f"),
        Release(version: "2.0.0", commit: "c1a55d9"),
    ]

    var description: String { version }
}
