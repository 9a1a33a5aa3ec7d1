import Testing

@testable import lock_service

@Suite struct EndedClaimsTests {
    private let start = ContinuousClock.now

    private func key(_ number: Int) -> Claim.Key { Claim.Key(lock: "backup", id: "\(number)", secret: "secret") }

    @Test func claimIsForgottenAfterItsRetention() {
        var ended = EndedClaims()
        ended.add(key(1), reason: .notRenewed, at: start)
        #expect(ended.find("1", at: start + EndedClaims.retention / 2)?.reason == .notRenewed)
        #expect(ended.find("1", at: start + EndedClaims.retention) == nil)
    }

    @Test func oldestClaimIsForgottenAtTheLimit() {
        var ended = EndedClaims()
        for number in 0...EndedClaims.maximumCount { ended.add(key(number), reason: .released, at: start) }
        #expect(ended.find("0", at: start) == nil)
        #expect(ended.find("1", at: start)?.reason == .released)
    }
}
