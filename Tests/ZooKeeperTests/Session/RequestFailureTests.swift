import Testing

@testable import ZooKeeper

@Suite struct RequestFailureTests {
    @Test(arguments: ["get", "exists", "children"]) func deniedReadNamesThePermission(operation: String) throws {
        let error = RequestFailure(.notAuthorized).error(operation: operation, path: try NodePath("/p"))
        #expect(error.detail.contains("the permission 'read' is missing on /p"), "\(error)")
    }
}
