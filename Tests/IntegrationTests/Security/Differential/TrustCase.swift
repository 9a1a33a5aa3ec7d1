/// A server, the client's files, and the result that each transport must give.
///
/// The script starts with the chain `root`, `issuer`, `server`, and with `client`, which `root` has issued. The client
/// trusts the file `trusted`, or else `root.pem`. The server sends the file `chain`, or else `issuer.pem`. If the
/// script writes `identity`, and optionally `key`, the server requires a client certificate.
struct TrustCase: Sendable {
    enum Outcome {
        case accepted
        /// Every client fails, and the error of the one without OpenSSL contains this text.
        case rejected(String)
        /// Only the client without OpenSSL fails. `TLS` must document the difference.
        case stricter(String)
        /// The SwiftNIO transport cannot perform this handshake or read this key. `TLS` must document the difference.
        case unsupported(String)
    }

    /// `ca NAME ISSUER [EXTENSIONS]` and `leaf NAME ISSUER [EXTENSIONS]` write a certificate, and keep an existing key.
    static let functions = """
        sign() {
            name=$1 signer="-CA $2.pem -CAkey $2.key"; [ $2 != - ] || signer=; shift 2
            [ -e $name.key ] || curve $name prime256v1
            printf '%s\\n' '[req]' "string_mask=${mask:-utf8only}" '[added]' "$@" '[shop]' O=Shop >config
            openssl req -x509 -config config -extensions added -key $name.key -subj "${subject:-/CN=${name%-*}}" \\
                $signer ${with:-} -out $name.pem
        }
        ca() { sign "$@" basicConstraints=critical,CA:TRUE; }
        leaf() { sign "$@" $local; }
        named() { sign server issuer "subjectAltName=$1"; }
        constrain() { ca issuer root "nameConstraints=critical,$1"; }
        curve() { openssl ecparam -genkey -noout -name $2 ${3:-} -out $1.key; }
        key() { openssl genpkey -algorithm $2 ${3:+-pkeyopt rsa_keygen_bits:$3} -out $1.key; }
        rsa() { cp rsa.key $1.key; }
        reissue() { ca root -; ca issuer root; leaf server issuer; }
        expire() {
            openssl x509 -x509toreq -copy_extensions copy -in $1.pem -key $1.key |
                openssl x509 -req -copy_extensions copy -CA $2.pem -CAkey $2.key -days -1 -out expired
            mv expired ${3:-$1}.pem
        }
        postdate() {
            : >index; printf '%s\\n' '[next]' database=index rand_serial=yes new_certs_dir=. policy=any \\
                copy_extensions=copy '[any]' commonName=supplied >config
            openssl x509 -x509toreq -copy_extensions copy -in $1.pem -key $1.key -out request
            openssl ca -batch -notext -config config -name next -md sha256 -cert $2.pem -keyfile $2.key -in request \\
                -startdate 21000101000000Z -enddate 21010101000000Z -out $3.pem
        }
        version1() { openssl x509 -new -subj /CN=$1 -key $1.key -out $1.pem; }
        store() { openssl pkcs12 -export -passout "pass:$password" "$@"; }
        bundle() { store -in client.pem -inkey client.key -out identity "$@"; }
        convert() { cp client.pem identity; openssl "$@" -in client.key -passout "pass:$password" -out key; }
        pss='-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen'
        \(relabelling)
        """

    /// `label ALGORITHM [OPTIONS]` makes the server's certificate declare an algorithm, which is given in hexadecimal, and
    /// signs it with these options of `openssl dgst`. `pss HASH MASK SALT` returns such an algorithm.
    private static let relabelling = #"""
        der='sub der { $n = length $_[1]; $_[0] . ($n < 128 ? chr $n : $n < 256 ? "\x81" . chr $n : pack "Cn", 130, $n) . $_[1] }'
        label() {
            export algorithm=$1; shift
            openssl asn1parse -in server.pem -strparse 4 -noout -out signed
            perl -0777 -i -pe "$der"'s/^.(\x81.|\x82..)//s; /\x30(.)\x06.\x2a\x86\x48/s;
                substr($_, $-[0], 2 + ord $1) = pack "H*", $ENV{algorithm}; $_ = der "\x30", $_' signed
            openssl dgst "$@" -sign issuer.key -out signature signed
            perl -0777 -e "$der"'print der "\x30", <> . pack("H*", $ENV{algorithm}) . der "\x03", "\0" . <>' \
                signed signature | openssl x509 -inform DER -out server.pem
        }
        pss() {
            rsa=06092a864886f70d0101 sha=300d06096086480165030402
            echo 3041${rsa}0a3034a00f$sha${1}0500a11c301a${rsa}08$sha${2}0500a2030201$3
        }
        """#

    var outcome: Outcome
    var script: String
    var host: String
    var verifiesHostName: Bool
    var password: String
    var serverOptions: [String]

    init(
        _ outcome: Outcome, _ script: String, host: String = "127.0.0.1", verifiesHostName: Bool = true,
        password: String = "secret", server: [String] = []
    ) {
        (self.outcome, self.script, self.host, self.password, serverOptions) = (outcome, script, host, password, server)
        self.verifiesHostName = verifiesHostName
    }
}
