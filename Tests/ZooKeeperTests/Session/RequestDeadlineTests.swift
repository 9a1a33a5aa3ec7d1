import Testing

@testable import ZooKeeper

@Suite struct RequestDeadlineTests {
    private var table = RequestTable()

    private mutating func insert(_ deadline: RequestDeadline) {
        let details = RequestTable.Details(.sync(.root), deadline: deadline, isSent: false)
        _ = table.insert(RequestTable.Entry(completion: .handler { _ in }, details: details))
    }

    private mutating func timeouts(after seconds: Int, hasBacklog: Bool) -> Int {
        table.removeOverdue(at: .now + .seconds(seconds), hasBacklog: hasBacklog).count
    }

    @Test mutating func firmRequestTimesOutInABacklog() {
        insert(.firm(after: .seconds(1000)))
        #expect(timeouts(after: 2000, hasBacklog: true) == 1)
    }

    @Test mutating func requestKeepsItsPlaceOnlyWhileThereIsABacklog() {
        insert(.keepingPlace(after: .seconds(1000)))
        #expect(timeouts(after: 2000, hasBacklog: true) == 0)
        #expect(timeouts(after: 2002, hasBacklog: false) == 1)
    }

    @Test mutating func requestKeepsItsPlaceOnlyUntilTheDeadlineOfItsCall() {
        insert(.keepingPlace(after: .seconds(1000)).limited(by: .now + .seconds(3000)))
        #expect(timeouts(after: 2000, hasBacklog: true) == 0)
        #expect(timeouts(after: 3000, hasBacklog: true) == 1)
    }
}
