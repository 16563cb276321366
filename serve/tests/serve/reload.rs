//! Credential rotation without a signal, as on Kubernetes.
#![cfg(unix)]

use std::fs;
use std::os::unix::fs::symlink;
use std::time::Duration;

use lamport_seq_serve::{Options, TlsFiles};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::{TestServer, tls};

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product"]
async fn real_time_certificate_is_reloaded_after_a_symlink_swap() {
    let directory = tempfile::tempdir().unwrap();
    let (data, staged) = (directory.path().join("..data"), directory.path().join("..staged"));
    let valid = tls::files().certificate.parent().unwrap().to_owned();
    symlink(valid.join("expired"), &data).unwrap();
    let files = TlsFiles { certificate: data.join("certificate.pem"), key: data.join("key.pem") };
    let running = TestServer::start(Options { tls: Some(files), ..Options::default() }).await;
    let is_trusted =
        async |address| tls::handshake(TcpStream::connect(address).await.unwrap()).await.is_ok();
    assert!(!is_trusted(running.redis).await);

    symlink(valid, &staged).unwrap();
    fs::rename(staged, data).unwrap();
    let reloaded = async {
        while !is_trusted(running.redis).await {
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(Duration::from_secs(60), reloaded).await.unwrap();
    assert!(is_trusted(running.http).await);
    running.stop().await;
}
