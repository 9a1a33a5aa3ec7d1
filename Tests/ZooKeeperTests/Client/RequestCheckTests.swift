import Logging
import Testing

@testable import ZooKeeper

@Suite struct RequestCheckTests {
    private static let path = NodePath(unchecked: "/a")
    private static let megabyte = [UInt8](repeating: 0, count: Request.maximumDataLength)
    private static let longList = [ACL](
        repeating: ACL(.all, scheme: "sasl", id: String(repeating: "x", count: 990)), count: 1000)

    static let good: [Request] = [
        .create(path, data: megabyte, mode: .persistent, acl: [.open]),
        .create(path, data: [], mode: .persistentWithTTL(.milliseconds(1)), acl: [.open]),
        .create(path, data: [], mode: .persistentSequentialWithTTL(.milliseconds((1 << 40) - 1)), acl: [.open]),
        .create(.root, data: [], mode: .container, acl: [.open]),
        .set(path, data: megabyte, version: .max),
        .setACL(path, acl: Array(longList.dropLast(10)), version: .min),
        .delete(path, version: .min),
        .commit([]),
        .commit([.check(.root, version: nil), .delete(path, version: nil)]),
        .authenticate(Credential(scheme: "custom", data: [0])),
    ]

    // The test takes an index because test arguments are printed, and these requests contain millions of bytes.
    @Test(arguments: good.indices) func validRequestIsAccepted(index: Int) {
        let error = Self.good[index].validationError
        #expect(error == nil)
    }

    /// The client prefixes every path with its chroot.
    @Test func transactionSizeIncludesChroot() {
        let request = Request.commit((0..<10_000).map { .check(NodePath(unchecked: "/\($0)"), version: nil) })
        #expect(request.validationError(prefixLength: 20) == nil)
        #expect(request.validationError(prefixLength: 40)?.code == .dataTooLarge)
    }

    static let bad: [(Request, ZooKeeperError.Code, String)] = [
        (.create(path, data: megabyte + [0], mode: .persistent, acl: [.open]), .dataTooLarge, "data is 1000001 bytes"),
        (.create(path, data: [], mode: .persistent, acl: longList), .dataTooLarge, "data and ACL"),
        (.create(path, data: [], mode: .persistent, acl: []), .invalidACL, "empty"),
        (.create(path, data: [], mode: .persistentWithTTL(.zero), acl: [.open]), .invalidArgument, "between 1 ms"),
        (
            .create(path, data: [], mode: .persistentWithTTL(.seconds(-1)), acl: [.open]), .invalidArgument,
            "-1.0 seconds"
        ),
        (
            .create(path, data: [], mode: .persistentWithTTL(.seconds(Int64.max) * 2), acl: [.open]), .invalidArgument,
            "time to live"
        ),
        (.set(path, data: megabyte + [0], version: nil), .dataTooLarge, "limit of 1000000"),
        (.setACL(path, acl: longList, version: nil), .dataTooLarge, "data and ACL"),
        (.setACL(path, acl: [ACL(.all, scheme: "a\u{0}", id: "")], version: nil), .invalidACL, "NUL"),
        (.setACL(path, acl: [ACL(.all, scheme: "a", id: "\u{0}")], version: nil), .invalidACL, "NUL"),
        (.delete(.root, version: nil), .invalidArgument, "root"),
        (.commit([.delete(.root, version: nil)]), .invalidArgument, "root"),
        (.commit([.set(path, data: megabyte, version: nil)]), .dataTooLarge, "the transaction is"),
        (.commit([.create(path, data: [], mode: .persistent, acl: longList)]), .dataTooLarge, "data and ACL"),
        (
            .commit(
                [ACL](repeating: .open, count: 16_000).map { .create(path, data: [], mode: .persistent, acl: [$0]) }),
            .dataTooLarge, "the transaction is"
        ),
        (.authenticate(Credential(scheme: "", data: [])), .invalidArgument, "scheme"),
        (.authenticate(Credential(scheme: "a\u{0}", data: [])), .invalidArgument, "NUL"),
        (
            .authenticate(Credential(scheme: "a", data: [UInt8](repeating: 0, count: 65_537))), .dataTooLarge, "64 KiB"
        ),
    ]

    @Test(arguments: bad.indices) func invalidRequestIsRejected(index: Int) throws {
        let (request, code, reason) = Self.bad[index]
        let error = try #require(request.validationError)
        #expect(error.code == code)
        #expect(error.detail.contains(reason), "\(error.detail)")
        #expect(!error.isRetriable)
        #expect(!error.outcomeIsUnknown)
    }

    @Test func invalidTransactionReportsFailedOperation() {
        let request = Request.commit([.check(Self.path, version: nil), .delete(.root, version: nil)])
        #expect(request.validationError?.failedOperation == 1)
    }
}
