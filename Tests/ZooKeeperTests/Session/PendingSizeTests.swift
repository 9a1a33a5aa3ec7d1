import Testing

@testable import ZooKeeper

@Suite struct PendingSizeTests {
    private var table = RequestTable()

    private mutating func insert(_ request: Request) -> RequestID {
        table.insert(
            .init(completion: .handler { _ in }, details: .init(request, deadline: .firm(after: .zero), isSent: true)))
    }

    @Test mutating func onlyManyBytesOnTheWireCanFillAWindow() {
        for _ in 0..<500 { _ = insert(.exists(NodePath(unchecked: "/orders/42"), watch: nil)) }
        #expect(!table.mayFillWindow)
        for _ in 0..<1000 { _ = insert(.exists(NodePath(unchecked: "/orders/42"), watch: nil)) }
        #expect(table.mayFillWindow)
    }

    @Test mutating func cancelledRequestCountsUntilItsResponseArrives() {
        let id = insert(.set(.root, data: [UInt8](repeating: 0, count: 60_000), version: nil))
        _ = table.cancel(id)
        #expect(table.mayFillWindow)
        var completion: RequestTable.Completion?
        _ = table.remove(id, completion: &completion)
        #expect(!table.mayFillWindow)
    }
}
