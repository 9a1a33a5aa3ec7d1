# shellcheck shell=bash
# Sourced by server.bash: the certificates, password and settings of a server that requires TLS or SASL.
#
# A server's security options are a string such as " --tls --sasl", in the order in which `up --help` lists them.

# Prints the directory with the certificates and password of the server in $1. An ensemble's members share one.
secrets_of() {
    if [ -e "$1/data/myid" ]; then echo "${1%/*}/secrets"; else echo "$1/secrets"; fi
}

# Whether the server in $1 has a TLS port and no plain one.
requires_tls() {
    grep -qs '^secureClientPort=' "$1/zoo.cfg" && ! grep -qs '^clientPort=' "$1/zoo.cfg"
}

# Prints the security options with which the server in $1 was configured.
security_options_of() {
    [ -d "$(secrets_of "$1")" ] || return 0
    if requires_tls "$1"; then
        printf ' --tls'
        ! grep -qs '^ssl\.clientAuth=need$' "$1/zoo.cfg" || printf ' --client-certificates'
    fi
    ! grep -qs '^enforce\.auth\.schemes=sasl$' "$1/zoo.cfg" || printf ' --sasl'
}

# Creates the key $1.key and the certificate $1.pem in the current directory. The other arguments are for `openssl req`.
make_certificate() {
    local output
    [ ! -s "$1.pem" ] || return 0
    output=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 3650 \
        -keyout "$1.key" -out "$1.pem" "${@:2}" 2>&1) ||
        fail "cannot create $PWD/$1.pem; check that OpenSSL 3 is installed (zk-config/setup): $output"
}

# Creates the files that the options $2 need in the directory $1, readable only by their owner. Existing files are kept.
make_secrets() (
    [ -n "$2" ] || return 0
    umask 077
    mkdir -p -- "$1" || fail "cannot create $1; specify another directory"
    cd -- "$1" || exit
    if [[ $2 == *--tls* ]]; then
        local signed=(-CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE)
        make_certificate ca -subj '/CN=Development authority'
        make_certificate server -subj /CN=localhost "${signed[@]}" -addext extendedKeyUsage=serverAuth \
            -addext subjectAltName=DNS:localhost,IP:127.0.0.1
        make_certificate client -subj /CN=developer "${signed[@]}" -addext extendedKeyUsage=clientAuth
        cat server.key server.pem >keystore.pem
    fi
    if [[ $2 == *--sasl* && ! -s jaas.conf ]]; then
        local password
        password=$(od -An -N16 -tx1 /dev/urandom | tr -d ' \n')
        echo "developer:$password" >sasl-password
        echo "Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_developer=\"$password\"; };" \
            >jaas.conf
    fi
)

# Copies a server's settings from standard input, and adds those for the options $2. $1 is the path to the secrets.
add_security_settings() {
    if [[ $2 == *--tls* ]]; then
        sed 's/^clientPort/secureClientPort/'
        printf '%s\n' '' serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory \
            "ssl.keyStore.location=$1/keystore.pem" ssl.keyStore.type=PEM \
            "ssl.trustStore.location=$1/ca.pem" ssl.trustStore.type=PEM
        if [[ $2 == *--client-certificates* ]]; then
            printf '%s\n' ssl.clientAuth=need \
                authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider
        else
            echo ssl.clientAuth=none
        fi
    else
        cat
    fi
    if [[ $2 == *--sasl* ]]; then
        printf '%s\n' '' authProvider.sasl=org.apache.zookeeper.server.auth.SASLAuthenticationProvider \
            enforce.auth.enabled=true enforce.auth.schemes=sasl fips-mode=false
    fi
}

# Sends the four-letter command $3 to the TLS port $2 of the server in $1.
ask_over_tls() {
    local secrets
    secrets=$(secrets_of "$1")
    printf %s "$3" | timeout 2 openssl s_client -quiet -connect "127.0.0.1:$2" -verify_return_error \
        -CAfile "$secrets/ca.pem" -cert "$secrets/client.pem" -key "$secrets/client.key" 2>/dev/null
}

# Prints the settings that a client needs for the server in $1, if that server is secured.
print_client_settings() {
    local options secrets flags=()
    options=$(security_options_of "$1")
    [ -n "$options" ] || return 0
    secrets=$(secrets_of "$1")
    echo "Clients need these settings:"
    if [[ $options == *--tls* ]]; then
        echo "  TLS authority file:  $secrets/ca.pem"
        flags+=(--tls --tls-ca "$secrets/ca.pem")
    fi
    if [[ $options == *--client-certificates* ]]; then
        echo "  Certificate file:    $secrets/client.pem (subject CN=developer)"
        echo "  Key file:            $secrets/client.key"
        flags+=(--tls-cert "$secrets/client.pem" --tls-key "$secrets/client.key")
    fi
    if [[ $options == *--sasl* ]]; then
        echo "  SASL DIGEST-MD5:     user:password in $secrets/sasl-password"
        flags+=(--sasl-file "$secrets/sasl-password")
    fi
    echo "  Options for zklock: $(printf ' %q' "${flags[@]}")"
}
