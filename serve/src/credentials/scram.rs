//! The server side of SCRAM-SHA-256 authentication (RFC 5802, RFC 7677).

use std::num::NonZeroU32;

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{SHA256, digest};
use aws_lc_rs::hmac::{self, HMAC_SHA256};
use aws_lc_rs::pbkdf2;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;

use crate::random::random;

pub(crate) const MECHANISM: &str = "SCRAM-SHA-256";
/// PostgreSQL's default iteration count.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("4096 is not 0");

/// Keys derived from the password in advance, so that logins do not run PBKDF2.
pub(crate) struct Verifier {
    salt: String,
    /// Keys for the password as written and, if different, normalized (RFC 4013). libpq normalizes
    /// passwords, but some drivers do not.
    keys: Vec<Keys>,
}

struct Keys {
    stored: [u8; 32],
    server: [u8; 32],
}

impl Keys {
    fn derive(password: &str, salt: &[u8]) -> Self {
        let mut salted = [0; 32];
        let password = password.as_bytes();
        pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, ITERATIONS, salt, password, &mut salted);
        Self { stored: hash(&sign(&salted, b"Client Key")), server: sign(&salted, b"Server Key") }
    }

    fn verify(&self, mut proof: [u8; 32], transcript: &[u8]) -> bool {
        let signature = sign(&self.stored, transcript);
        proof.iter_mut().zip(signature).for_each(|(byte, mask)| *byte ^= mask);
        verify_slices_are_equal(&hash(&proof), &self.stored).is_ok()
    }
}

impl Verifier {
    pub(crate) fn new(password: &str) -> Self {
        Self::salted(password, &random::<16>())
    }

    fn salted(password: &str, salt: &[u8]) -> Self {
        let mut keys = vec![Keys::derive(password, salt)];
        if let Ok(normalized) = stringprep::saslprep(password)
            && !normalized.is_empty()
            && normalized != password
        {
            keys.push(Keys::derive(&normalized, salt));
        }
        Self { salt: BASE64.encode(salt), keys }
    }

    /// Processes the client's first message, or returns `None` if it is malformed. `random` must be
    /// unique to this exchange.
    pub(crate) fn begin(&self, first: &str, random: &[u8]) -> Option<Exchange<'_>> {
        // Channel binding is not offered, so the client must not require it.
        let bare = ["n,,", "y,,"].into_iter().find_map(|head| first.strip_prefix(head))?;
        let head = &first[..first.len() - bare.len()];
        // The user name is ignored: all users share one password.
        let client_nonce = bare.split(',').find_map(|part| part.strip_prefix("r="))?;
        let nonce = format!("{client_nonce}{}", BASE64.encode(random));
        let challenge = format!("r={nonce},s={},i={ITERATIONS}", self.salt);
        let signed = format!("{bare},{challenge},");
        let begin = format!("c={},r={nonce}", BASE64.encode(head));
        Some(Exchange { verifier: self, challenge, signed, begin })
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
        let transcript = self.signed.as_bytes();
        let proof = BASE64.decode(proof).ok()?.try_into().ok()?;
        let keys = self.verifier.keys.iter().find(|keys| keys.verify(proof, transcript))?;
        Some(format!("v={}", BASE64.encode(sign(&keys.server, transcript))))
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
            let keys = vec![Keys { stored: [0; 32], server: [0; 32] }];
            let verifier = Verifier { salt: String::new(), keys };
            if let Some(exchange) = verifier.begin(&first, b"x") {
                prop_assert_eq!(exchange.finish(&last), None);
            }
        }
    }
}
