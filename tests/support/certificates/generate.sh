#!/bin/sh
# Regenerates the TLS test certificates. Needs keytool, faketime and OpenSSL 3.0, which can write
# X.509 v1. All node certificates share key.pem, which is not secret.
set -eu
cd "$(dirname "$0")"
tmp=$(mktemp -d)
trap 'rm -r "$tmp"' EXIT
days=36500

openssl() { faketime 2020-01-01 openssl "$@"; }
keystore() { keytool "$@" -alias node -keystore "$tmp/node.p12" -storepass changeit; }

# authority NAME SUBJECT [OPTION...]
authority() {
    name=$1 subject=$2
    shift 2
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days $days \
        -subj "$subject" -keyout "$tmp/$name.key" -out "$name.pem" "$@"
}

# sign NAME ISSUER [OPTION...]
sign() {
    name=$1 issuer=$2
    shift 2
    openssl req -new -key key.pem -subj /CN=localhost | openssl x509 -req -days $days \
        -CA "$issuer.pem" -CAkey "$tmp/$issuer.key" -out "$name.pem" "$@"
}

# issue EXTENSION NAME ISSUER [OPTION...]
issue() {
    echo "$1" >"$tmp/extensions"
    shift
    sign "$@" -extfile "$tmp/extensions"
}

keystore -genkeypair -keyalg RSA -keysize 2048 -dname CN=localhost \
    -startdate 2020/01/01 -validity $days
keystore -exportcert -rfc | openssl x509 -out keytool.pem
keystore -selfcert -startdate 2020/01/01 -validity 1
keystore -exportcert -rfc | openssl x509 -out keytool-expired.pem
openssl pkcs12 -in "$tmp/node.p12" -passin pass:changeit -nocerts -nodes | openssl pkey -out key.pem
openssl req -x509 -key key.pem -subj /CN=localhost -days $days -out marked-as-ca.pem

authority ca /CN=ca
authority intermediate /CN=intermediate -CA ca.pem -CAkey "$tmp/ca.key"
issue subjectAltName=DNS:localhost chain intermediate
cat intermediate.pem >>chain.pem
issue subjectAltName=DNS:localhost localhost ca
issue subjectAltName=DNS:localhost sha1 ca -sha1
issue subjectAltName=DNS:localhost expired ca -days 1
issue subjectAltName=IP:127.0.0.1 ip ca
issue subjectAltName=DNS:Node2.DB.example.test node2 ca
issue 'subjectAltName=DNS:*.db.example.test' wildcard ca
issue basicConstraints=CA:FALSE cn-only ca
issue extendedKeyUsage=clientAuth client-only ca
sign v1 ca
openssl genrsa 2048 | openssl pkey -pubout >"$tmp/other.key"
issue subjectAltName=DNS:localhost wrong-key ca -force_pubkey "$tmp/other.key"

# Stand-ins for a cross-signed public root, and for an intermediate of a public root.
openssl x509 -in /etc/ssl/certs/ISRG_Root_X2.pem -noout -pubkey >"$tmp/public.key"
issue basicConstraints=CA:TRUE public-key ca -force_pubkey "$tmp/public.key"
openssl x509 -in /etc/ssl/certs/ISRG_Root_X2.pem -key key.pem -days $days -out public-issuer.pem
rm intermediate.pem
