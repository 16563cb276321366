//! Certificate verification. See tests/support/certificates/generate.sh for the certificates.

use std::net::TcpListener;
use std::time::Duration;

use lamport_seq::Error;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use rustls::version::TLS13;
use rustls::{ALL_VERSIONS, SupportedProtocolVersion};
use test_support::{SharedBuffer, assert_contains, assert_matches, certificate};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tracing::Level;

use super::gateway::{Gateway, acceptor, mutual_acceptor};
use super::{Network, connected_nodes, tls_query, wait_until};

const IP: &str = "127.0.0.1";

async fn presenting(names: [&str; 3], version: &'static SupportedProtocolVersion) -> Network {
    let network = Network::new().await;
    for (gateway, name) in network.gateways.iter().zip(names) {
        gateway.serve(Some(acceptor(name, version)), Duration::ZERO);
    }
    network
}

fn server_name(names: &str) -> String {
    format!("{}&server_name={names}", tls_query("true", "ca"))
}

/// Asserts that the error or its hint contains `expected`, with each TLS version.
async fn assert_refused(name: &str, query: &str, expected: &[&str]) {
    for version in ALL_VERSIONS {
        // The handshake fails, so nothing needs to serve CQL.
        let node = TcpListener::bind((IP, 0)).unwrap();
        let gateway = Gateway::new(node.local_addr().unwrap());
        gateway.serve(Some(acceptor(name, version)), Duration::ZERO);
        let options =
            CqlOptions::from_url(&format!("cassandra://{}/shop?{query}", gateway.address));
        let error = CqlStore::connect(options.unwrap()).await.expect_err(name);
        assert_matches!(error, Error::Refused { .. });
        let text = format!("{:#}; {}", anyhow::Error::from(error.clone()), error.hint().unwrap());
        for part in expected {
            assert_contains!(text, part);
        }
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn ordinary_certificates_connect_to_every_node() {
    for (names, host, query) in [
        (["ip"; 3], IP, tls_query("true", "ca")),
        (["localhost", "chain", "ip"], "localhost", tls_query("verify-full", "ca")),
        (["wildcard"; 3], IP, server_name("node1.db.example.test")),
        (["node2", "wildcard", "node2"], IP, server_name("*.db.EXAMPLE.test.")),
        (["localhost", "node2", "ip"], IP, server_name("localhost,*.db.example.test,127.0.0.1")),
        (["cn-only", "chain", "node2"], IP, tls_query("verify-ca", "ca")),
        (["keytool"; 3], IP, tls_query("verify-ca", "keytool")),
    ] {
        for version in ALL_VERSIONS {
            let network = presenting(names, version).await;
            let store = network.connect(host, 1, &query).await.expect(&query);
            assert_eq!(connected_nodes(&store), 3, "{names:?}");
        }
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn wrong_names_are_refused() {
    // Reverse DNS would map this address to the certificate's name.
    let expected = ["not valid for 127.0.0.1: it was issued for localhost", "server_name="];
    assert_refused("localhost", &tls_query("true", "ca"), &expected).await;
    assert_refused("cn-only", &server_name("localhost"), &["reissue", "tls=verify-ca"]).await;
    for (name, expected) in [
        ("ip", "localhost"),
        ("ip", "127.0.0.2"),
        ("node2", "node1.db.example.test"),
        ("node2", "*.example.test"),
        ("node2", "*.b.example.test"),
        ("node2", "*.node2.db.example.test"),
        ("wildcard", "db.example.test"),
        ("wildcard", "a.b.db.example.test"),
    ] {
        assert_refused(name, &server_name(expected), &["is not valid for", expected]).await;
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn invalid_certificates_are_refused_in_every_mode() {
    for (name, ca, expected) in [
        ("localhost", "keytool", ["not signed by a trusted authority", "ca=FILE"]),
        ("keytool", "ca", ["not signed by a trusted authority", "self-signed"]),
        ("wrong-key", "ca", ["its key is unusable", "reissue"]),
        ("expired", "ca", ["has expired", "renew"]),
        ("keytool-expired", "keytool-expired", ["has expired", "renew"]),
        ("v1", "ca", ["is not X.509 v3", "-extfile"]),
        ("marked-as-ca", "marked-as-ca", ["is a CA certificate", "CA:FALSE"]),
        ("client-only", "ca", ["server authentication", "serverAuth"]),
        ("sha1", "ca", ["signature algorithm", "SHA-256"]),
    ] {
        for mode in ["verify-ca", "true&server_name=localhost"] {
            assert_refused(name, &tls_query(mode, ca), &expected).await;
        }
    }
}

#[tokio::test]
async fn internal_error_of_a_node_is_retryable() {
    const INTERNAL_ERROR_ALERT: [u8; 7] = [21, 3, 3, 0, 2, 2, 80];

    let node = tokio::net::TcpListener::bind((IP, 0)).await.unwrap();
    let query = tls_query("true", "ca");
    let url = format!("cassandra://{}/shop?{query}", node.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((mut client, _)) = node.accept().await {
            drop(client.write_all(&INTERNAL_ERROR_ALERT).await);
            // Closing with unread input would reset the connection and discard the alert.
            drop(client.read_to_end(&mut Vec::new()).await);
        }
    });

    let error = CqlStore::connect(CqlOptions::from_url(&url).unwrap()).await.unwrap_err();

    assert!(error.is_retryable(), "{error:?}");
    assert_contains!(error.hint().unwrap(), "check the node's log");
    assert_contains!(format!("{:#}", anyhow::Error::from(error)), "internal error");
}

/// Whether the driver sees a node's TLS alert is a race. So only the first connection, which is the
/// probe, gets the alert here. The others are closed without one.
#[tokio::test]
async fn rejected_client_is_refused_even_if_the_driver_misses_the_alert() {
    let [expired, key] = ["expired", "key"].map(|name| certificate(name).display().to_string());
    for (identity, alert) in [
        (String::new(), "CertificateRequired"),
        (format!("&cert={expired}&key={key}"), "CertificateExpired"),
    ] {
        let node = tokio::net::TcpListener::bind((IP, 0)).await.unwrap();
        let query = tls_query("true", "ca");
        let url = format!("cassandra://{}/shop?{query}{identity}", node.local_addr().unwrap());
        tokio::spawn(async move {
            let mut tls = mutual_acceptor("ip");
            while let Ok((client, _)) = node.accept().await {
                drop(tls.accept(client).await);
                tls = acceptor("ip", &TLS13);
            }
        });

        let error = CqlStore::connect(CqlOptions::from_url(&url).unwrap()).await.unwrap_err();

        assert_matches!(error, Error::Refused { .. });
        assert_contains!(error.hint().unwrap(), "cert=FILE&key=FILE");
        assert_contains!(format!("{:#}", anyhow::Error::from(error)), alert);
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn rejected_peers_are_reported_once() {
    let network = Network::new().await;
    let serve = |node: usize, name| {
        network.gateways[node].serve(Some(acceptor(name, &TLS13)), Duration::ZERO);
    };
    serve(0, "localhost");
    serve(1, "node2");
    network.gateways[2].drop_packets().await;
    let log = SharedBuffer::default();
    let _guard = log.listen_to(Level::WARN);
    let store = network.connect("localhost", 1, &tls_query("true", "ca")).await.unwrap();
    assert_contains!(log.text(), "issued for Node2.DB.example.test", "server_name=*.DOMAIN");

    serve(2, "expired");
    wait_until("the late node is reported", || log.text().contains("has expired")).await;
    assert_eq!(log.text().matches("cannot use node 127.0.0.1").count(), 2);
    assert_eq!(connected_nodes(&store), 1);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn public_authorities_require_name_verification() {
    let network = presenting(["ip"; 3], &TLS13).await;
    let bundle = tempfile::NamedTempFile::new().unwrap();
    for public in ["public-key", "public-issuer"] {
        let parts = ["ca", public].map(|name| std::fs::read(certificate(name)).unwrap());
        std::fs::write(&bundle, parts.concat()).unwrap();
        let options = CqlOptions::new(&network.gateways[0].address.to_string(), "shop").unwrap();
        let options =
            network.gateways.iter().fold(options, |o, it| o.map_address(it.node, it.address));
        let options = options.tls_verify_ca(bundle.path());
        let error = CqlStore::connect(options.clone()).await.unwrap_err();
        assert_matches!(error, Error::InvalidOption(_));
        assert_contains!(error, "contains a public certificate authority");
        CqlStore::connect(options.tls(bundle.path())).await.unwrap();
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn unsupported_client_certificate_says_how_to_reissue_it() {
    let network = Network::new().await;
    let options = CqlOptions::new(&network.gateways[0].address.to_string(), "shop").unwrap();
    let options = options.client_certificate(certificate("v1"), certificate("key"));
    let error = CqlStore::connect(options.tls(certificate("ca"))).await.unwrap_err();
    assert_contains!(error, "v1.pem` is not X.509 v3; reissue");
}
