import Testing
import ZooKeeper

/// Passwords must not appear in debugging output.
@Suite struct SecretTests {
    @Test func descriptionsAndDumpsOmitPasswords() {
        var configuration = ZooKeeperClient.Configuration(servers: "localhost:2181", behaviorVersion: .v1)
        configuration.credentials = [.digest(user: "shop", password: "secret")]
        let tls = TLS(authorityFile: "a", certificateFile: "b", keyFile: "c", keyPassword: "secret")
        configuration.sasl = .digestMD5(user: "shop", password: "secret")
        // A password printed as a byte array would not match a search for the string.
        let bytes = Array("secret".utf8).map(String.init).joined(separator: ", ")
        for value in [configuration, configuration.credentials, tls, Optional(tls), configuration.sasl]
            as [any Sendable]
        {
            var dumped = ""
            dump(value, to: &dumped)
            for text in [dumped, "\(value)", String(reflecting: value)] {
                #expect(!text.contains("secret") && !text.contains(bytes))
                #expect(!text.replacing("\n", with: "").contains("115"), "contains the password's first byte: \(text)")
            }
        }
    }
}
