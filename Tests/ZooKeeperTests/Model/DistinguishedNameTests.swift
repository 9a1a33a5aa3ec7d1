import Testing
import ZooKeeper

/// The pairs are what OpenSSL 3.0 and Java 17 print for the same certificate.
@Suite struct DistinguishedNameTests {
    @Test(arguments: [
        ("CN=alice,O=Shop", "CN=alice,O=Shop"), ("subject=CN=alice,O=Shop", "CN=alice,O=Shop"),
        (#"subject=O = "Shop, Inc.", L = M\C3\BCnchen, CN = alice"#, #"CN=alice,L=München,O=Shop\, Inc."#),
        (
            "emailAddress=ops@shop.example,CN=alice",
            "1.2.840.113549.1.9.1=#16106f70734073686f702e6578616d706c65,CN=alice"
        ),
        (#"CN=a\, b\+c \"q\" \<x\>\;y=z#w\\,L=M\C3\BCnchen"#, ##"CN=a\, b\+c \"q\" \<x\>\;y\=z\#w\\,L=München"##),
        (
            #"SN=M\C3\BCller,serialNumber=123,street=Main 1,UID=u1,DC=com"#,
            "2.5.4.4=#0c074dc3bc6c6c6572,2.5.4.5=#1303313233,STREET=Main 1,UID=u1,DC=com"
        ),
        (##"OU=\ x  y\ ,CN=zz+OU=a+O=b,CN=\#a\ "##, ##"OU=\ x  y\ ,O=b+OU=a+CN=zz,CN=\#a\ "##),
        ("1.2.3.4=#0C024A6F", "1.2.3.4=#0c024a6f"),
    ])
    func subjectIsConvertedToTheFormThatJavaPrints(printed: String, java: String) {
        #expect(ACL.x509(subject: printed).id == java)
        #expect(ACL.x509(subject: java).id == java)
    }

    /// A custom authentication provider can use any text as the identity.
    @Test(arguments: ["", "alice", "spiffe://shop/a=b", "CN=alice, O=Shop", "CN=a\\", "CN=#zz", "=", "1.=a", "CN=a,"])
    func otherTextIsUnchanged(text: String) { #expect(ACL.x509(subject: text).id == text) }
}
