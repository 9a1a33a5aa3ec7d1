extension TrustCase {
    /// The forms in which authorities are distributed.
    static let authorityFiles: [TrustCase] = [
        TrustCase(.rejected("damaged"), "head -c -1 root.pem | cat - client.pem >trusted"),
        TrustCase(.accepted, "(openssl x509 -in root.pem -outform DER; echo) >trusted"),
        TrustCase(.accepted, "openssl x509 -in root.pem -outform DER -out trusted"),
        TrustCase(.accepted, "for name in client root; do openssl x509 -in $name.pem -outform DER; done >trusted"),
        TrustCase(.accepted, "openssl x509 -in root.pem -text | cat client.key - >trusted"),
        TrustCase(.accepted, "printf '\\357\\273\\277' | cat - root.pem | sed 's/$/\\r/' >trusted"),
        TrustCase(
            .accepted, "(head -1 root.pem; openssl x509 -in root.pem -outform DER | base64; tail -1 root.pem) >trusted"),
        TrustCase(.accepted, "key other ed448; ca other -; cat other.pem root.pem >trusted"),
        TrustCase(.accepted, "openssl x509 -in root.pem -addtrust serverAuth | cat client.pem - >trusted"),
        TrustCase(
            .rejected("not trusted for servers"), "openssl x509 -in root.pem -addtrust emailProtection -out trusted"),
        TrustCase(
            .rejected("not trusted for servers"),
            "openssl x509 -in issuer.pem -addreject serverAuth | cat root.pem - >trusted"),
        TrustCase(.rejected("damaged"), "head -3 issuer.pem | cat root.pem - >trusted"),
        TrustCase(.rejected("no certificate"), "openssl crl2pkcs7 -nocrl -certfile root.pem -out trusted"),
        TrustCase(.accepted, "store -nokeys -in root.pem -out trusted"),
        TrustCase(.accepted, "store -nokeys -in root.pem -legacy -out trusted"),
        TrustCase(.accepted, "password=; store -nokeys -in root.pem -legacy -out trusted"),
        TrustCase(.accepted, "store -nokeys -in root.pem -nomac -certpbe NONE -out trusted"),
        TrustCase(.rejected("password"), "password=other; store -nokeys -in root.pem -certpbe NONE -out trusted"),
        TrustCase(
            .accepted,
            """
            curve client prime256v1 '-param_enc explicit'; leaf client root; bundle -certfile root.pem
            mv identity trusted
            """),
    ]

    /// The forms of the client's certificate and key.
    static let clientFiles: [TrustCase] = [
        TrustCase(.accepted, "convert pkcs8 -topk8 -outform DER; echo >>key"),
        TrustCase(.accepted, "bundle; echo >>identity"),
        TrustCase(.accepted, "printf '\\357\\273\\277' | cat - client.key client.pem >identity"),
        TrustCase(.accepted, "rsa client; leaf client root; convert rsa -traditional -aes256"),
        TrustCase(.accepted, "curve client secp521r1; leaf client root; convert pkey"),
        TrustCase(.accepted, "key client ed25519; leaf client root; convert pkey"),
        TrustCase(.accepted, "convert pkcs8 -topk8 -scrypt"),
        TrustCase(
            .accepted, "convert pkcs8 -topk8 -v2 aes128 -v2prf hmacWithSHA512 -outform DER", password: "pässword"),
        TrustCase(.accepted, "convert pkcs8 -topk8 -v2 des3"),
        TrustCase(.unsupported("unsupported cipher"), "convert pkcs8 -topk8 -v2 camellia256"),
        TrustCase(.unsupported("ASCII password"), "convert ec -aes256", password: "pässword"),
        TrustCase(.accepted, "leaf client issuer; bundle -certfile issuer.pem -macalg sha512", password: "pässword"),
        TrustCase(.accepted, "bundle -keypbe NONE -certpbe NONE"),
        TrustCase(.accepted, "bundle -legacy"),
        TrustCase(.accepted, "bundle -legacy", password: ""),
        TrustCase(.accepted, "password=; bundle -legacy"),
        TrustCase(.stricter("export it again with AES"), "bundle -legacy", password: "🔑"),
        TrustCase(.stricter("ASCII password"), "bundle -legacy", password: "pässword"),
        TrustCase(
            .rejected("does not match"), "store -nocerts -inkey client.key -legacy -out key; cp root.pem identity"),
        TrustCase(.rejected("no certificate"), "bundle; head -c 500 identity >cut; mv cut identity"),
        TrustCase(.rejected("named curves"), "curve client prime256v1 '-param_enc explicit'; leaf client root; bundle"),
    ]

    /// Stores without a password, which `openssl` cannot write. GnuTLS also lets their key and certificate differ.
    static let gnuTLSStores: [TrustCase] = zip(
        ["client", "server"], [Outcome.stricter("ASCII password"), .rejected("ASCII password")]
    ).map { key, outcome in
        TrustCase(
            outcome,
            """
            certtool --to-p12 --load-certificate client.pem --load-privkey \(key).key --p12-name client --null-password \\
                --pkcs-cipher 3des-pkcs12 --outder --outfile identity
            """, password: "")
    }

    /// Cases in which `trusted` and the directory `hashed` are the system's trust store.
    static let systemStores: [TrustCase] = [
        TrustCase(.accepted, "cat root.pem issuer.pem >trusted; cp client.pem chain"),
        TrustCase(.accepted, "cp client.pem trusted; mkdir hashed; cp root.pem hashed; openssl rehash hashed"),
        TrustCase(.rejected("unknown authority"), "cp client.pem trusted; mkdir hashed; cp root.pem hashed"),
        TrustCase(.rejected("unknown authority"), "cp issuer.pem trusted"),
        TrustCase(.rejected("unknown authority"), "cp server.pem trusted"),
        TrustCase(.accepted, "leaf server - basicConstraints=CA:FALSE; cp server.pem trusted"),
        TrustCase(.rejected("not marked as a CA"), "sign root - basicConstraints=critical,CA:FALSE"),
        TrustCase(.rejected("expired"), "expire root root"),
        TrustCase(.accepted, "leaf server - keyUsage=critical,digitalSignature; cp server.pem trusted"),
        TrustCase(.accepted, "cat server.pem root.pem >trusted"),
        TrustCase(.accepted, "expire issuer root old; cat old.pem root.pem >trusted"),
        TrustCase(
            .accepted,
            """
            for name in root-a root root-b; do ca $name - subjectKeyIdentifier=none; cat $name.pem >>trusted; done
            ca issuer root authorityKeyIdentifier=none
            """),
    ]
}
