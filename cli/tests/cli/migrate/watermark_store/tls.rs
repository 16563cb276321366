//! Which SQL servers receive the password.
//!
//! `SSL_CERT_FILE` stands in for the system's root certificates. The address `0.0.0.0` is not a
//! loopback address, but leads to this host.

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, mpsc};
use std::thread;

use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use test_support::{assert_contains, certificate};

use super::Durable;
use crate::env::TestEnv;

const COMMANDS: [&[&str]; 2] =
    [&["init", "--watermark-store"], &["migrate", "discover", "--source"]];

/// A PostgreSQL server that asks for a cleartext password, and then rejects it.
struct Server {
    port: u16,
    passwords: mpsc::Receiver<Vec<u8>>,
}

impl Server {
    /// Starts a server with the test certificate of this name, or without TLS.
    fn start(name: Option<&str>) -> Self {
        let tls = name.map(|name| {
            let chain = vec![CertificateDer::from_pem_file(certificate(name)).unwrap()];
            let key = PrivateKeyDer::from_pem_file(certificate("key")).unwrap();
            let config = ServerConfig::builder_with_provider(default_provider().into());
            let config = config.with_safe_default_protocol_versions().unwrap();
            Arc::new(config.with_no_client_auth().with_single_cert(chain, key).unwrap())
        });

        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let (sender, passwords) = mpsc::channel();
        thread::spawn(move || {
            for client in listener.incoming() {
                drop(client.and_then(|client| serve(client, tls.clone(), &sender)));
            }
        });
        Self { port, passwords }
    }
}

fn serve(
    mut client: TcpStream,
    tls: Option<Arc<ServerConfig>>,
    passwords: &mpsc::Sender<Vec<u8>>,
) -> io::Result<()> {
    let _ssl_request = read_body(&mut client)?;
    let Some(tls) = tls else {
        client.write_all(b"N")?;
        return log_in(client, passwords);
    };
    client.write_all(b"S")?;
    log_in(StreamOwned::new(ServerConnection::new(tls).unwrap(), client), passwords)
}

fn log_in(mut client: impl Read + Write, passwords: &mpsc::Sender<Vec<u8>>) -> io::Result<()> {
    let _startup = read_body(&mut client)?;
    client.write_all(b"R\0\0\0\x08\0\0\0\x03")?;
    client.read_exact(&mut [0])?;
    drop(passwords.send(read_body(&mut client)?));
    client.write_all(b"E\0\0\0\x17SFATAL\0C28P01\0Mno\0\0")?;
    client.flush()
}

fn read_body(client: &mut impl Read) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    client.read_exact(&mut length)?;
    let mut body = vec![0; u32::from_be_bytes(length) as usize - length.len()];
    client.read_exact(&mut body)?;
    Ok(body)
}

/// Runs each command against a server with this certificate. Asserts that it fails with `refusal`
/// before sending the password or, without one, that the password arrives.
fn assert_outcome(name: Option<&str>, host: &str, query: &str, refusal: Option<&str>) {
    let env = TestEnv::embedded().with("PGPASSWORD", "secret").with("SSL_CERT_FILE", "ca.pem");
    for (file, name) in [("ca.pem", "ca"), ("other.pem", "keytool")] {
        std::fs::copy(certificate(name), env.path(file)).unwrap();
    }
    let server = Server::start(name);
    let url = format!("postgres://shop@{host}:{}/shop?{query}", server.port);

    for command in COMMANDS {
        let output = env.run(&[command, &[&url]].concat());
        let received = server.passwords.try_iter().last();
        if let Some(refusal) = refusal {
            assert_eq!(received, None, "{url}");
            assert_contains!(output, refusal, "`sslrootcert=FILE`", "`sslmode=prefer`");
        } else {
            assert_eq!(received.as_deref(), Some(&b"secret\0"[..]), "{url}: {output}");
            assert_contains!(output, "rejected the password");
        }
    }
}

#[test]
fn password_beyond_loopback_needs_a_verified_server_or_an_explicit_mode() {
    assert_outcome(None, "0.0.0.0", "", Some("does not support TLS"));
    assert_outcome(Some("node2"), "0.0.0.0", "", Some("not valid for name"));
    assert_outcome(Some("localhost"), "localhost", "hostaddr=0.0.0.0", None);
    assert_outcome(None, "0.0.0.0", "sslmode=prefer", None);
    assert_outcome(None, "127.0.0.1", "", None);
}

#[test]
fn connection_without_a_password_needs_no_tls() {
    let server = Server::start(None);
    let url = format!("postgres://shop@0.0.0.0:{}/shop", server.port);
    TestEnv::embedded().fails(1, "rejected the password", &[COMMANDS[1], &[&url]].concat());
    assert_eq!(server.passwords.try_recv().unwrap(), b"\0");
}

#[test]
fn only_the_named_authority_is_trusted() {
    for (name, query, refusal) in [
        (Some("ip"), "sslrootcert=ca.pem", None),
        (Some("ip"), "sslrootcert=system", None),
        (Some("ip"), "sslrootcert=other.pem", Some("UnknownIssuer")),
        (Some("ip"), "sslrootcert=other.pem&sslmode=verify-ca", Some("UnknownIssuer")),
        (Some("node2"), "sslrootcert=ca.pem", Some("not valid for name")),
        (Some("node2"), "sslrootcert=ca.pem&sslmode=verify-ca", None),
        (Some("expired"), "sslrootcert=ca.pem&sslmode=verify-ca", Some("expired")),
        (None, "sslrootcert=ca.pem", Some("does not support TLS")),
    ] {
        assert_outcome(name, "127.0.0.1", query, refusal);
    }
}

#[test]
#[ignore = "sources: needs MariaDB and MySQL"]
fn sources_mysql_trusts_only_the_named_authority() {
    let durable = Durable::mysql();
    let own = durable.database.session().text("SELECT CAST(CONCAT(@@datadir, 'ca.pem') AS CHAR)");
    let [_, password, ..] = durable.database.parts();
    let url = durable.database.url().replacen(&format!(":{password}@"), "@", 1);
    let trusting = |ca: &str| {
        let url = format!("{url}?ssl-mode=VERIFY_CA&ssl-ca={ca}");
        durable.host_at(&url).with("SSL_CERT_FILE", &own)
    };

    trusting(certificate("ca").to_str().unwrap()).fails(4, "UnknownIssuer", &["init"]);

    // Without the server's cache of passwords, the login depends on the encryption.
    durable.database.run("FLUSH PRIVILEGES");
    trusting(&own).ok(&["init"]);
    assert_eq!(trusting(&own).ok(super::ALLOC), "1\n");
}
