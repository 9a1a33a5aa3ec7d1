import Foundation
import Testing

@testable import ZooKeeperLocks

@Suite struct JSONValueTests {
    @Test(arguments: [16, 17, 200], [("[", "]"), (#"{"a":"#, "}")])
    func nestingIsLimitedOnlyWhereStacksAreSmall(depth: Int, brackets: (String, String)) {
        let text = String(repeating: brackets.0, count: depth) + "1" + String(repeating: brackets.1, count: depth)
        let isDecoded = (try? JSONDecoder().decode(JSONValue.self, from: Data(text.utf8))) != nil
        #if PORTABLE || !canImport(Glibc)
        #expect(isDecoded == (depth <= 16))
        #else
        #expect(isDecoded)
        #endif
    }
}
