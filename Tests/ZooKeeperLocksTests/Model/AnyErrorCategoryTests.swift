import Testing
import ZooKeeper
import ZooKeeperLocks

@Suite struct AnyErrorCategoryTests {
    @Test func errorsOfTheLibrariesHaveACategoryAndOthersHaveNone() throws {
        struct BodyError: Error {}
        let errors: [any Error] = [
            LockError.timedOut(.root, ahead: 1, holder: nil), CancellationError(),
            try #require(throws: ZooKeeperError.self) { try NodePath("relative") },
            RunOnceError.tooLarge(.root, length: 2, limit: 1), RunOnceError.failed(.root, description: "", by: nil),
            BodyError(),
        ]
        #expect(
            errors.map(LockError.Category.init) == [
                .busy, .cancelled, .invalidUse, .invalidUse, .computationFailed, nil,
            ])
    }
}
