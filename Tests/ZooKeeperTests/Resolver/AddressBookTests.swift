import Testing

@testable import ZooKeeper

@Suite struct AddressBookTests {
    private let first = AddressBook.Server(host: "zk1", port: 1)
    private let second = AddressBook.Server(host: "zk2", port: 1)

    @Test func movedServerLosesItsOldAddressEvenWhileAnotherNameIsMissing() {
        var book = AddressBook([first, second])
        book.record([first: .init(addresses: ["10.0.0.1:1"]), second: .init(addresses: ["10.0.0.2:1"])])
        book.record([first: .init(addresses: ["10.0.1.1:1"]), second: .init(failure: "unknown")])
        let expected: Set = [ServerTarget("10.0.1.1:1", host: "zk1"), ServerTarget("10.0.0.2:1", host: "zk2")]
        #expect(Set(book.targets(usesNames: true)) == expected)
    }

    @Test func lateResultForARemovedServerIsIgnored() {
        var book = AddressBook([first])
        book.replaceServers(with: [second])
        book.record([first: .init(addresses: ["10.0.0.1:1"])])
        book.replaceServers(with: [first])
        #expect(book.targets(usesNames: false).isEmpty)
    }

    @Test func sharedAddressHasATargetForEachNameOnlyIfNamesMatter() {
        var book = AddressBook([first, second])
        book.record([first: .init(addresses: ["::1:1"]), second: .init(addresses: ["::1:1"])])
        #expect(book.targets(usesNames: false) == [ServerTarget("::1:1")])
        #expect(
            book.targets(usesNames: true).map(\.route.description).sorted() == ["zk1 at [::1]:1", "zk2 at [::1]:1"])
    }
}
