import TestSupport
import Testing
import ZooKeeper

@Suite struct ConcurrentMapTests {
    @Test(arguments: [1, 7, Int.max]) func valuesKeepTheirOrderAndStayWithinABatch(batchSize: Int) async {
        let running = Counter()
        let results = await (0..<100).concurrentMap(batchSize: batchSize) { number -> Result<String, ZooKeeperError> in
            #expect(running.add() <= batchSize)
            defer { running.add(-1) }
            for _ in number..<100 { await Task.yield() }
            return .success("\(number)")
        }
        #expect(results.map { try? $0.get() } == (0..<100).map { "\($0)" })
    }

    @Test func firstFailureEndsTheMapAfterItsBatch() async {
        let calls = Counter()
        let error = await #expect(throws: ZooKeeperError.self) {
            try await (0..<100).concurrentMap(batchSize: 10) { number throws(ZooKeeperError) in
                calls.add()
                if number >= 13 { throw ZooKeeperError(.noNode, operation: "\(number)", path: nil) }
            }
        }
        #expect(error?.operation == "13" && calls.value == 20)
    }
}
