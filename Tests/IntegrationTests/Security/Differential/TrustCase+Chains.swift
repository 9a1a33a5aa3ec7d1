extension TrustCase {
    /// Key types, key sizes and signature algorithms.
    static let algorithms: [TrustCase] = [
        TrustCase(.accepted, "curve server secp384r1; reissue"),
        TrustCase(.accepted, "curve server secp521r1; reissue"),
        TrustCase(.accepted, "curve server secp521r1; reissue", server: ["-tls1_2"]),
        TrustCase(.accepted, "curve issuer secp521r1; curve root secp384r1; with=-sha512 reissue"),
        TrustCase(.accepted, "key server ed25519; key issuer ed25519; reissue"),
        TrustCase(.accepted, "rsa server; reissue"),
        TrustCase(.accepted, "rsa server; reissue", server: ["-tls1_2"]),
        TrustCase(.accepted, "key root rsa 3072; rsa issuer; with=-sha384 reissue"),
        TrustCase(.rejected("too weak"), "key server rsa 1024; reissue"),
        TrustCase(.rejected("too weak"), "key issuer rsa 1024; reissue"),
        TrustCase(.rejected("too weak"), "key root rsa 1024; reissue"),
        TrustCase(.rejected("SHA-1"), "with=-sha1 leaf server issuer"),
        TrustCase(.rejected("SHA-1"), "rsa root; reissue; with=-sha1 ca issuer root"),
        TrustCase(.rejected("weak hash"), "rsa issuer; reissue; with=-md5 leaf server issuer"),
        TrustCase(.accepted, "with=-sha1 ca root -"),
        TrustCase(.accepted, "rsa root; reissue; with=-md5 ca root -"),
        TrustCase(.accepted, "rsa issuer; reissue; with=$pss:digest leaf server issuer"),
        TrustCase(.accepted, "rsa root; with=\"-sha384 $pss:digest\"; ca root -; ca issuer root"),
        TrustCase(.rejected("signature"), "rsa issuer; reissue; with=\"-sha1 $pss:digest\" leaf server issuer"),
        TrustCase(
            .rejected("another key"),
            "rsa root; ca root -; with=$pss:digest ca issuer root; key root rsa; ca root - subjectKeyIdentifier=none"),
        TrustCase(.rejected("not marked as a CA"), "rsa issuer; leaf issuer root; with=$pss:digest leaf server issuer"),
        TrustCase(.stricter("salt"), "rsa issuer; reissue; with=$pss:max leaf server issuer"),
        TrustCase(.stricter("SHA-256"), "with=-sha224 leaf server issuer"),
        TrustCase(.stricter("the key of 'CN=issuer'"), "curve issuer brainpoolP256r1; reissue"),
        TrustCase(.stricter("the key of 'CN=root'"), "key root ed448; reissue"),
        TrustCase(.unsupported("the server's key"), "key server rsa-pss; reissue"),
        TrustCase(.accepted, "label 300c06082a8648ce3d0403020500 -sha256"),
        TrustCase(.accepted, "label 300c06082a8648ce3d0403030500 -sha384"),
        TrustCase(.rejected("unknown authority"), "label 300c06082a8648ce3d0403030500 -sha256"),
        TrustCase(.rejected("signature"), "rsa issuer; reissue; label 300d06092a864886f70d01010e0500 -sha256"),
        TrustCase(.accepted, "rsa issuer; reissue; label $(pss 03 03 40) -sha512 $pss:digest"),
        TrustCase(.rejected("signature"), "rsa issuer; reissue; label $(pss 03 03 40) -sha256 $pss:digest"),
        TrustCase(.rejected("signature"), "rsa issuer; reissue; label $(pss 01 03 20) -sha256 $pss:digest"),
        TrustCase(.rejected("signature"), "rsa issuer; reissue; label $(pss 01 01 30) -sha256 $pss:digest"),
        TrustCase(.rejected("signature"), "rsa issuer; reissue; label $(pss 01 01 20) -sha256"),
        TrustCase(.accepted, "", server: ["-tls1_2", "-cipher", "ECDHE-ECDSA-AES128-SHA256"]),
        TrustCase(.accepted, "rsa server; reissue", server: ["-tls1_2", "-cipher", "ECDHE-RSA-AES128-SHA256"]),
        TrustCase(.unsupported("CBC_SHA384"), "", server: ["-tls1_2", "-cipher", "ECDHE-ECDSA-AES256-SHA384"]),
        TrustCase(.rejected("named curves"), "curve server prime256v1 '-param_enc explicit'; reissue"),
    ]

    /// The length and order of chains, validity, renewals and cross-signing.
    static let paths: [TrustCase] = [
        TrustCase(
            .rejected("serverAuth"),
            "cp issuer.pem chain; ca issuer root extendedKeyUsage=clientAuth; cat root.pem issuer.pem >trusted"),
        TrustCase(.rejected("unknown authority"), "subject=/CN=root leaf server root authorityKeyIdentifier=none"),
        TrustCase(.stricter("encoding"), "with='-set_serial -5' leaf server issuer"),
        TrustCase(.accepted, "leaf server root"),
        TrustCase(
            .accepted, "ca a issuer; ca b a; ca c b; leaf server c; cat a.pem root.pem c.pem issuer.pem b.pem >chain"),
        TrustCase(.accepted, "cat client.pem issuer.pem server.pem issuer.pem >chain"),
        TrustCase(.rejected("unknown authority"), "cp root.pem chain"),
        TrustCase(.rejected("unknown authority"), "cat issuer.pem root.pem >chain; rm root.key; ca root -"),
        TrustCase(.rejected("unknown authority"), "rm root.key; ca root - subjectKeyIdentifier=none"),
        TrustCase(.accepted, "cp issuer.pem trusted"),
        TrustCase(.accepted, "cat root.pem issuer.pem >trusted; cp root.pem chain"),
        TrustCase(.accepted, "cp server.pem trusted"),
        TrustCase(.accepted, "leaf server - basicConstraints=CA:FALSE; cp server.pem trusted"),
        TrustCase(.accepted, "ca server - $local; cp server.pem trusted"),
        TrustCase(.rejected("unknown authority"), "leaf server -"),
        TrustCase(.rejected("expired"), "expire server issuer"),
        TrustCase(.rejected("expired"), "expire server issuer; cp server.pem trusted"),
        TrustCase(.rejected("expired"), "expire issuer root"),
        TrustCase(.rejected("expired"), "expire root root"),
        TrustCase(.accepted, "expire issuer root old; cat old.pem issuer.pem >chain"),
        TrustCase(.accepted, "expire root root old; cat old.pem root.pem >trusted"),
        TrustCase(.accepted, "expire issuer root old; cat old.pem root.pem >trusted"),
        TrustCase(.accepted, "postdate issuer root next; cat next.pem root.pem >trusted"),
        TrustCase(.rejected("not valid yet"), "postdate issuer root issuer"),
        TrustCase(.accepted, "expire issuer root; cp server.pem trusted"),
        TrustCase(.accepted, "expire issuer root; cat issuer.pem server.pem >trusted"),
        TrustCase(.rejected("expired"), "expire issuer root; cat issuer.pem root.pem >trusted"),
        TrustCase(.rejected("expired"), "expire issuer root old; cp old.pem trusted"),
        TrustCase(
            .rejected("not trusted for servers"),
            "expire issuer root old; openssl x509 -in old.pem -addreject serverAuth | cat root.pem - >trusted"),
        TrustCase(
            .stricter("unknown authority"),
            "rsa root; ca root -; subject=/CN=root leaf server root authorityKeyIdentifier=none"),
        TrustCase(.rejected("unknown authority"), "subject=$(printf '/OU=%060d' $(seq 200)) leaf server -"),
        TrustCase(.accepted, "ca issuer-old root; cat issuer-old.pem issuer.pem >chain"),
        TrustCase(.accepted, "mask=default ca root -"),
        TrustCase(.accepted, "subject=/CN=ROOT ca root -"),
        TrustCase(.rejected("unknown authority"), "rm root.key; mask=default ca root - subjectKeyIdentifier=none"),
        TrustCase(
            .rejected("unknown authority"), "leaf server issuer authorityKeyIdentifier=issuer:always; ca issuer root"),
        TrustCase(.accepted, "ca old -; ca root old; cp old.pem trusted; cat issuer.pem root.pem >chain"),
        TrustCase(
            .accepted, "cp root.pem trusted; ca old -; ca root old; expire root old; cat issuer.pem root.pem >chain"),
        TrustCase(
            .accepted, "ca root-old -; ca root root-old; cp root-old.pem trusted; cat issuer.pem root.pem >chain"),
        TrustCase(
            .rejected("unknown authority"),
            "mv issuer.pem good; ca other -; ca issuer other; cat issuer.pem good >chain"),
        TrustCase(.rejected("unknown authority"), "ca other issuer; ca issuer other; cat issuer.pem other.pem >chain"),
    ]

    /// Basic constraints, usages and policies.
    static let extensions: [TrustCase] = [
        TrustCase(.unsupported("digitalSignature"), "rsa server; leaf server issuer keyUsage=keyEncipherment"),
        TrustCase(.stricter("encoding"), "leaf server issuer 2.25.329800735698586629295641978511506172918=ASN1:NULL"),
        TrustCase(.rejected("not marked as a CA"), "sign issuer root basicConstraints=CA:FALSE"),
        TrustCase(.rejected("not marked as a CA"), "leaf issuer root"),
        TrustCase(.rejected("not marked as a CA"), "sign root - basicConstraints=CA:FALSE"),
        TrustCase(.stricter("not marked as a CA"), "sign root - keyUsage=keyCertSign"),
        TrustCase(.accepted, "version1 root"),
        TrustCase(
            .rejected("not marked as a CA"),
            "version1 issuer; openssl x509 -in issuer.pem -CA root.pem -CAkey root.key -out chain"),
        TrustCase(.accepted, "sign issuer root basicConstraints=CA:TRUE,pathlen:0"),
        TrustCase(.rejected("path length"), "sign root - basicConstraints=CA:TRUE,pathlen:0"),
        TrustCase(
            .accepted,
            "ca issuer root keyUsage=critical,keyCertSign; leaf server issuer keyUsage=critical,digitalSignature"),
        TrustCase(.rejected("keyCertSign"), "ca issuer root keyUsage=cRLSign"),
        TrustCase(.rejected("keyCertSign"), "ca root - keyUsage=digitalSignature"),
        TrustCase(.rejected("key usage"), "rsa server; leaf server issuer keyUsage=cRLSign"),
        TrustCase(.rejected("excludes TLS servers"), "leaf server issuer nsCertType=client"),
        TrustCase(.accepted, "leaf server issuer extendedKeyUsage=critical,clientAuth,serverAuth"),
        TrustCase(.rejected("serverAuth"), "leaf server issuer extendedKeyUsage=clientAuth"),
        TrustCase(.rejected("serverAuth"), "leaf server issuer extendedKeyUsage=anyExtendedKeyUsage"),
        TrustCase(.rejected("serverAuth"), "ca issuer root extendedKeyUsage=codeSigning"),
        TrustCase(.accepted, "leaf server issuer 1.2.3.4=ASN1:NULL"),
        TrustCase(.accepted, "ca issuer root crlDistributionPoints=URI:http://shop.test/root.crl"),
        TrustCase(.rejected("damaged"), "ca issuer root subjectAltName=DER:0500"),
        TrustCase(.rejected("only OpenSSL"), "leaf server issuer sbgp-ipAddrBlock=IPv4:10.0.0.0/8"),
        TrustCase(.rejected("critical extension 1.2.3.4"), "leaf server issuer 1.2.3.4=critical,ASN1:NULL"),
        TrustCase(.rejected("critical extension 1.2.3.4"), "ca root - 1.2.3.4=critical,ASN1:NULL"),
        TrustCase(.accepted, "ca issuer root certificatePolicies=critical,2.999.1 inhibitAnyPolicy=critical,0"),
        TrustCase(
            .accepted, "ca issuer root certificatePolicies=2.999.1 policyConstraints=critical,requireExplicitPolicy:0"),
    ]

    /// Host names and name constraints.
    static let names: [TrustCase] = [
        TrustCase(.accepted, "mask=default subject=/CN=zk_1 leaf server issuer", host: "zk_1"),
        TrustCase(.accepted, "mask=pkix subject=/CN=zk_1 leaf server issuer", host: "zk_1"),
        TrustCase(.accepted, "constrain 'permitted;otherName:msUPN;UTF8:@shop'"),
        TrustCase(
            .rejected("name constraints"),
            "constrain 'permitted;otherName:msUPN;UTF8:@shop'; named 'IP:127.0.0.1,otherName:msUPN;UTF8:a@b'"),
        TrustCase(.accepted, "named DNS:ZK.shop.test", host: "zk.shop.test"),
        TrustCase(.accepted, "subject=/ named critical,DNS:zk.shop.test", host: "zk.shop.test"),
        TrustCase(.accepted, "named DNS:shop_zk_1", host: "shop_zk_1"),
        TrustCase(.accepted, "named IP:::1", host: "::1"),
        TrustCase(.accepted, "named 'DNS:*.shop.test'", host: "zk.shop.test"),
        TrustCase(.rejected("host name"), "named 'DNS:*.shop.test'", host: "zk_1.shop.test"),
        TrustCase(.rejected("host name"), "named 'DNS:z*.shop.test'", host: "zk.shop.test"),
        TrustCase(.rejected("host name"), "named 'DNS:*.test'", host: "shop.test"),
        TrustCase(.rejected("host name"), "named DNS:127.0.0.1"),
        TrustCase(.rejected("host name"), "", host: "127.0.0.1.shop.test"),
        TrustCase(.accepted, "named DNS:127.0.0.1.shop.test", host: "127.0.0.1.shop.test"),
        TrustCase(.accepted, "subject=/CN=zk.shop.test leaf server issuer", host: "zk.shop.test"),
        TrustCase(.rejected("host name"), "subject=/CN=zk.shop.test named DNS:other.test", host: "zk.shop.test"),
        TrustCase(.accepted, "constrain 'permitted;IP:127.0.0.0/255.0.0.0'"),
        TrustCase(.rejected("name constraints"), "constrain 'permitted;IP:192.0.2.0/255.255.255.0'"),
        TrustCase(.rejected("name constraints"), "ca root - 'nameConstraints=excluded;IP:127.0.0.0/255.0.0.0'"),
        TrustCase(.accepted, "constrain 'permitted;DNS:.shop.test'; named DNS:zk.shop.test", host: "zk.shop.test"),
        TrustCase(
            .rejected("name constraints"), "constrain 'permitted;DNS:hop.test'; named DNS:zk.shop.test",
            host: "zk.shop.test"),
        TrustCase(
            .rejected("name constraints"), "constrain 'excluded;DNS:shop.test'; named DNS:zk.shop.test",
            host: "zk.shop.test"),
        TrustCase(
            .accepted, "constrain 'permitted;DNS:shop.test'; subject=/CN=zk.shop.test leaf server issuer",
            host: "zk.shop.test"),
        TrustCase(
            .rejected("name constraints"),
            "constrain 'permitted;DNS:bank.test'; subject=/CN=zk.shop.test leaf server issuer", host: "zk.shop.test"),
        TrustCase(.accepted, "constrain 'permitted;email:shop.test'; named IP:127.0.0.1,email:ops@shop.test"),
        TrustCase(
            .rejected("name constraints"),
            "constrain 'permitted;email:shop.test'; named IP:127.0.0.1,email:ops@bank.test"),
        TrustCase(
            .rejected("name constraints"), "constrain 'permitted;email:shop.test,excluded;IP:127.0.0.0/255.0.0.0'"),
        TrustCase(.accepted, "constrain 'permitted;dirName:shop'; subject=/O=Shop/CN=zk leaf server issuer"),
        TrustCase(.rejected("name constraints"), "constrain 'permitted;dirName:shop'"),
    ]

    /// Names that could escape a constraint.
    static let constraints: [TrustCase] = [
        TrustCase(.accepted, "constrain 'permitted;DNS:zk1'; subject=/CN=zk1 leaf server issuer", host: "ZK1."),
        TrustCase(
            .rejected("name constraints of 'CN=issuer'"),
            "constrain 'permitted;DNS:bank.test'; subject=/CN=zk1 leaf server issuer", host: "zk1"),
        TrustCase(
            .rejected("name constraints of 'CN=root'"),
            "ca root - 'nameConstraints=excluded;DNS:zk1'; subject=/CN=zk1 leaf server issuer", host: "zk1"),
        TrustCase(
            .rejected("name constraints of 'CN=issuer'"),
            "constrain 'permitted;DNS:bank.test'; subject=/CN=zk1 leaf server issuer; cp issuer.pem trusted",
            host: "zk1", server: ["-tls1_2"]),
        TrustCase(
            .rejected("name constraints of 'CN=issuer'"),
            "constrain 'excluded;DNS:zk.shop.test'; named 'DNS:*.shop.test'", host: "zk.shop.test"),
        TrustCase(.accepted, "constrain 'excluded;DNS:zk.shop.test'; named 'DNS:*.shop.test'", host: "zk2.shop.test"),
        TrustCase(
            .accepted, "constrain 'permitted;DNS:shop.test'; named DNS:zk.shop.test", host: "localhost",
            verifiesHostName: false),
        TrustCase(.rejected("name constraints"), "constrain 'excluded;DNS:test'; named 'IP:127.0.0.1,DNS:*.test'"),
        TrustCase(
            .rejected("name constraints"), "constrain 'permitted;DNS:.'; subject=/CN=zk.shop.test leaf server issuer",
            host: "zk.shop.test"),
        TrustCase(
            .rejected("name constraints"), "constrain 'permitted;email:.b.test'; named IP:127.0.0.1,email:a@c.b.test."),
        TrustCase(
            .accepted,
            "constrain 'excluded;URI:b.test'; named 'IP:127.0.0.1,URI:https://u@a.test?x=1,URI:https://[::1]/'"),
        TrustCase(.rejected("name constraints"), "constrain 'excluded;IP:127.0.0.1/255.0.0.255'"),
        TrustCase(.accepted, "constrain 'permitted;URI:shop.test'; named IP:127.0.0.1,URI:spiffe://shop.test/zk"),
        TrustCase(.accepted, "constrain 'permitted;URI:.shop.test'; named IP:127.0.0.1,URI:https://a.shop.test:1/"),
        TrustCase(
            .rejected("name constraints"),
            "constrain 'permitted;URI:shop.test'; named IP:127.0.0.1,URI:spiffe://prod.shop.test/zk"),
        TrustCase(
            .stricter("name constraints"),
            "constrain 'excluded;URI:shop.test'; named IP:127.0.0.1,URI:spiffe://prod.shop.test/zk"),
        TrustCase(.rejected("name constraints"), "constrain 'excluded;URI:shop.test'; named IP:127.0.0.1,URI:urn:zk"),
        TrustCase(
            .rejected("name constraints"),
            "constrain 'permitted;email:ops@shop.test'; named IP:127.0.0.1,email:OPS@shop.test"),
        TrustCase(
            .rejected("name constraints"),
            "constrain 'excluded;email:@shop.test'; named IP:127.0.0.1,email:ops@shop.test"),
        TrustCase(.rejected("name constraints"), "constrain 'excluded;email:shop.test'; named IP:127.0.0.1,email:ops"),
        TrustCase(
            .stricter("name constraints"),
            "constrain 'permitted;DNS:shop.test'; subject=/CN=ops@shop.test leaf server issuer"),
        TrustCase(.stricter("permitted subtree"), "constrain 'permitted;DNS:zk'; named 'IP:127.0.0.1,DNS:*.zk'"),
        TrustCase(
            .rejected("name constraints"),
            "constrain 'permitted;DNS:shop.test'; named IP:127.0.0.1,DNS:$(printf 'a%060d.' $(seq 200))test"),
    ]
}
