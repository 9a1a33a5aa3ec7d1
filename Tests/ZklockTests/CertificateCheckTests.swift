import Testing
import ZooKeeper

@testable import zklock

@Suite struct CertificateCheckTests {
    private func certificate(_ name: String, days: Double) -> CertificateSummary {
        CertificateSummary(subject: "CN=\(name)", remainingValidity: .seconds(days * 86_400))
    }

    @Test(
        arguments: [
            (30, "ok  ", "expires on 1970-01-31, in 30 days"), (29.9, "hmm ", "expires on 1970-01-30, in 29 days"),
            (1, "hmm ", "expires on 1970-01-02, in 1 day"), (0.5, "hmm ", "expires on 1970-01-01, in less than a day"),
            (-1, "hmm ", "expired on 1969-12-31"),
        ] as [(Double, String, String)])
    func lessThanThirtyDaysIsAWarning(days: Double, mark: String, text: String) {
        var check = CertificateCheck()
        check.now = 0
        let findings = check.findings(server: "zk1:2281", chain: [], client: certificate("me", days: days))
        #expect(findings.map { $0.text.prefix { $0 != "\n" } } == ["\(mark) the client certificate (CN=me) \(text)"])
    }

    @Test func clientAndExpiringIssuerAreReportedOnce() {
        var check = CertificateCheck()
        let chain = [certificate("zk", days: 90), certificate("issuer", days: 5), certificate("root", days: 900)]
        let subjects = ["zk1", "zk2"].map { server in
            check.findings(server: server, chain: chain, client: certificate("me", days: 90)).map {
                String($0.text.drop { $0 != "=" }.dropFirst().prefix { $0 != ")" })
            }
        }
        #expect(subjects == [["zk", "issuer", "me"], ["zk"]])
    }
}
