//! Reloading of the password and certificate.

use std::fs::File;
use std::io::Write as _;
use std::process::Command;

use rustix::process::Signal;

use super::{Client, Served};
use crate::env::{TestEnv, signal, wait_until};

const ALLOCATE: &str = "POST /v1/sequences/orders/ids";

#[test]
fn password_rotation_keeps_open_connections_working() {
    for (env, options) in [
        (TestEnv::embedded(), &["--password-file=password"][..]),
        (TestEnv::embedded().with("LSEQ_SERVE_PASSWORD_FILE", "password"), &[]),
        (TestEnv::embedded().with("LSEQ_CONFIG", "lseq.toml"), &[]),
    ] {
        env.write("lseq.toml", "store = 'sqlite:ids.db'\n[serve]\npassword_file = 'password'\n");
        env.write("password", "old\n");
        let served = Served::start(&env, options);
        let (mut redis, mut http) = (served.client(), Client::connect(served.http));
        assert_eq!(redis.request("AUTH old"), "+OK");
        assert_eq!(http.http(ALLOCATE, "old").0, 200);

        env.write("password", "new\n");
        served.signal(Signal::HUP);
        wait_until("the new password works", || served.client().request("AUTH new") == "+OK");
        assert!(served.client().request("AUTH old").starts_with("-WRONGPASS"));
        assert_eq!(Client::connect(served.http).http(ALLOCATE, "old").0, 401);
        assert_eq!(redis.id(), 2);
        let statuses = ["old", "new", "old"].map(|password| http.http(ALLOCATE, password).0);
        assert_eq!(statuses, [200, 200, 401]);
    }
}

#[test]
fn empty_password_file_keeps_the_previous_password() {
    let env = TestEnv::embedded();
    env.write("password", "old\n");
    let served = Served::start(&env, &["--password-file=password"]);
    env.write("password", "");
    served.signal(Signal::HUP);
    let failed = || served.metric("old", "reload_failed{credential=\"password\"}") == Some(1);
    wait_until("the reload has failed", failed);
    served.wait_for_log("cannot reload the password, using the previous one", 1);
    assert!(served.client().request("INCR orders").starts_with("-NOAUTH"));
}

#[test]
fn certificate_problems_are_logged_and_repeated_on_sighup() {
    let env = TestEnv::embedded();
    let install = |fixture: &str, file| {
        let fixtures = concat!(env!("CARGO_MANIFEST_DIR"), "/../serve/tests/serve/tls");
        std::fs::copy(format!("{fixtures}/{fixture}"), env.path(file)).unwrap();
    };
    install("expired/certificate.pem", "cert.pem");
    install("expired/key.pem", "key.pem");
    let served = Served::start(&env, &["--tls-cert=cert.pem", "--tls-key=key.pem"]);
    served.wait_for_log("certificate has expired", 1);

    // The new certificate does not match the old key, so the expired one stays in use.
    install("certificate.pem", "cert.pem");
    served.signal(Signal::HUP);
    served.wait_for_log("cannot reload the certificate, using the previous one: key.pem", 1);
    served.wait_for_log("certificate has expired", 2);

    install("key.pem", "key.pem");
    served.signal(Signal::HUP);
    served.wait_for_log("reloaded the certificate", 1);
}

#[test]
fn sighup_during_startup_does_not_kill_the_server() {
    let env = TestEnv::embedded();
    assert!(Command::new("mkfifo").arg(env.path("password")).status().unwrap().success());
    let child = Served::spawn(env.command(&[]), &["--password-file=password"]);
    // Opening the pipe returns once the server is blocked reading its password.
    let mut pipe = File::create(env.path("password")).unwrap();
    signal(child.id().try_into().unwrap(), Signal::HUP);
    pipe.write_all(b"secret\n").unwrap();
    drop(pipe);
    assert_eq!(Served::attach(child).client().request("AUTH secret"), "+OK");
}

#[test]
fn password_follows_the_links_of_a_kubernetes_volume() {
    use std::os::unix::fs::symlink;

    let env = TestEnv::embedded();
    let publish = |version: &str| {
        std::fs::create_dir_all(env.path(&format!("volume/{version}"))).unwrap();
        env.write(&format!("volume/{version}/lseq.toml"), "[serve]\npassword_file = 'password'");
        env.write(&format!("volume/{version}/password"), version);
        symlink(version, env.path("volume/next")).unwrap();
        std::fs::rename(env.path("volume/next"), env.path("volume/data")).unwrap();
    };
    publish("old");
    for file in ["lseq.toml", "password"] {
        symlink(format!("data/{file}"), env.path(&format!("volume/{file}"))).unwrap();
    }
    let server = Served::start(&env, &["--config=volume/lseq.toml"]);
    assert_eq!(server.client().request("AUTH old"), "+OK");

    publish("new");
    std::fs::remove_dir_all(env.path("volume/old")).unwrap();
    server.signal(Signal::HUP);
    wait_until("the new password works", || server.client().request("AUTH new") == "+OK");
    assert_ne!(server.client().request("AUTH old"), "+OK");
}
