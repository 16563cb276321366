//! The server side of SCRAM-SHA-256 authentication (RFC 5802, RFC 7677).

use std::num::NonZeroU32;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::hmac::{self, HMAC_SHA256};
use aws_lc_rs::pbkdf2;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::error::PgError;
use super::random;

pub(crate) const MECHANISM: &str = "SCRAM-SHA-256";
/// PostgreSQL's default iteration count.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("4096 is not 0");

/// Keys derived from the password in advance, so that logins do not run PBKDF2.
pub(crate) struct Verifier {
    salt: String,
    stored_key: [u8; 32],
    server_key: [u8; 32],
}

impl Verifier {
    pub(crate) fn new(password: &str) -> Self {
        Self::salted(password, &random::<16>())
    }

    fn salted(password: &str, salt: &[u8]) -> Self {
        let mut salted = [0; 32];
        let password = password.as_bytes();
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ITERATIONS, salt, password, &mut salted);
        Self {
            salt: BASE64.encode(salt),
            stored_key: hash(&sign(&salted, b"Client Key")),
            server_key: sign(&salted, b"Server Key"),
        }
    }

    /// Processes the client's first message. `random` must be unique to this exchange.
    pub(crate) fn begin(&self, first: &str, random: &[u8]) -> Result<Exchange<'_>, PgError> {
        // Channel binding is not offered, so the client must not require it.
        let bare = ["n,,", "y,,"].into_iter().find_map(|head| first.strip_prefix(head));
        let bare = bare.ok_or_else(malformed)?;
        let head = &first[..first.len() - bare.len()];
        // The user name is ignored: all users share one password.
        let theirs =
            bare.split(',').find_map(|part| part.strip_prefix("r=")).ok_or_else(malformed)?;
        let nonce = format!("{theirs}{}", BASE64.encode(random));
        let challenge = format!("r={nonce},s={},i={ITERATIONS}", self.salt);
        let signed = format!("{bare},{challenge},");
        let begin = format!("c={},r={nonce}", BASE64.encode(head));
        Ok(Exchange { verifier: self, challenge, signed, begin })
    }
}

/// An authentication exchange in progress.
pub(crate) struct Exchange<'a> {
    verifier: &'a Verifier,
    /// The server's first message.
    pub(crate) challenge: String,
    /// The transcript that both sides sign, without the client's final message.
    signed: String,
    /// The required prefix of the client's final message.
    begin: String,
}

impl Exchange<'_> {
    /// Verifies the client's final message and returns the server's, or `None` on failure.
    pub(crate) fn finish(mut self, last: &str) -> Option<String> {
        let (begin, proof) = last.rsplit_once(",p=")?;
        if begin != self.begin {
            return None;
        }
        self.signed.push_str(begin);
        let signature = sign(&self.verifier.stored_key, self.signed.as_bytes());
        let mut key: [u8; 32] = BASE64.decode(proof).ok()?.try_into().ok()?;
        key.iter_mut().zip(signature).for_each(|(key, signature)| *key ^= signature);
        verify_slices_are_equal(&hash(&key), &self.verifier.stored_key).ok()?;
        let mut proof = "v=".to_owned();
        BASE64.encode_string(sign(&self.verifier.server_key, self.signed.as_bytes()), &mut proof);
        Some(proof)
    }
}

fn sign(key: &[u8], text: &[u8]) -> [u8; 32] {
    fixed(hmac::sign(&hmac::Key::new(HMAC_SHA256, key), text).as_ref())
}

fn hash(bytes: &[u8]) -> [u8; 32] {
    fixed(digest(&SHA256, bytes).as_ref())
}

fn fixed(bytes: &[u8]) -> [u8; 32] {
    bytes.try_into().expect("SHA-256 has 32 bytes")
}

fn malformed() -> PgError {
    PgError::protocol("a message of SCRAM-SHA-256 can't be read")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The example of RFC 7677, section 3.
    const FIRST: &str = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    const LAST: &str = "c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,\
                        p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";

    fn example(verifier: &Verifier) -> Exchange<'_> {
        let exchange = verifier.begin(FIRST, b"").unwrap();
        // The RFC's server adds characters that are not base64.
        let nonce = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        let own = |text: &str| text.replace("r=rOprNGfwEbeRWgbNEkqO,s", &format!("{nonce},s"));
        Exchange {
            verifier,
            challenge: own(&exchange.challenge),
            signed: own(&exchange.signed),
            begin: format!("c=biws,{nonce}"),
        }
    }

    #[test]
    fn matches_the_rfc_test_vector() {
        let salt = BASE64.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
        let verifier = Verifier::salted("pencil", &salt);
        let exchange = example(&verifier);
        assert_eq!(
            exchange.challenge,
            "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
        );
        let proof = exchange.finish(LAST).unwrap();
        assert_eq!(proof, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
        let other = Verifier::salted("pencils", &salt);
        assert_eq!(example(&other).finish(LAST), None);
        assert_eq!(example(&verifier).finish(&LAST.replace("biws", "eSws")), None);
    }

    proptest! {
        #[test]
        fn arbitrary_messages_are_rejected(
            first in "(n,,|y,,|p=)?(n=,)?(r=)?.{0,20}",
            last in "(c=biws,r=)?.{0,9}(,p=)?.{0,9}",
        ) {
            let verifier = Verifier { salt: String::new(), stored_key: [0; 32], server_key: [0; 32] };
            if let Ok(exchange) = verifier.begin(&first, b"x") {
                prop_assert_eq!(exchange.finish(&last), None);
            }
        }
    }
}
