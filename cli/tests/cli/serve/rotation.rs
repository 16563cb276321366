//! Credential rotation and a rolling restart of the cluster, under load.

use std::fs::{self, File};
use std::process::{Child, Command};

use rustix::process::Signal;
use test_support::{Fault, assert_distinct};

use super::Served;
use crate::env::{TestEnv, wait_until};
use crate::live::{administer, secured_url};

/// More IDs than the server can buffer, so that issuing them takes new reservations.
const PROGRESS: usize = 1000;

/// A client that requests IDs on one TLS connection until it is dropped.
struct Load(Child);

impl Drop for Load {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

fn shell(env: &TestEnv, script: &str) -> Command {
    let mut shell = env.isolate(Command::new("sh"));
    shell.env("PATH", std::env::var_os("PATH").unwrap()).args(["-ec", script]);
    shell
}

/// Installs the self-signed certificate `NAME.pem`, and `name` as both passwords.
fn install_credentials(env: &TestEnv, name: &str) {
    let script = format!(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={name} -keyout key.pem -out {name}.pem
         cp {name}.pem cert.pem
         echo {name} | tee server-password store-password"
    );
    assert!(shell(env, &script).output().unwrap().status.success());
}

#[test]
#[ignore = "secured: needs a Cassandra cluster with a password and TLS"]
fn secured_rotation_and_rolling_restart_fail_no_request() {
    let env = TestEnv::bare();
    let role = format!("rotation_{}", env.name().to_lowercase());
    let env = env
        .with("LSEQ_STORE", &secured_url(&role, &role))
        .with("LSEQ_PASSWORD_FILE", "store-password");
    administer(&[
        format!("CREATE ROLE {role} WITH LOGIN = true AND PASSWORD = 'old'"),
        format!("GRANT ALL ON ALL KEYSPACES TO {role}"),
        // That does not include the system's keyspaces.
        format!("GRANT SELECT ON system_views.settings TO {role}"),
    ]);
    install_credentials(&env, "old");
    env.ok(&["init", "--rf", "3", "-q"]);
    let options = "--tls-cert=cert.pem --tls-key=key.pem --linger=1ms \
                   --password-file=server-password --block-size=300..300 --history=serve.jsonl";
    let served = Served::start(&env, &options.split(' ').collect::<Vec<_>>());
    let client = |script: &str| shell(&env, &served.substitute_ports(script));

    let output = File::options().create(true).append(true).open(env.path("output")).unwrap();
    env.write("load.sql", "SELECT nextval('orders') \\watch 0.02\n");
    let mut load = [
        "REDISCLI_AUTH=old exec redis-cli -p 7379 --tls --cacert old.pem \
         -r 100000 -i 0.02 INCR orders 2>&1",
        "PGPASSWORD=old exec psql -h 127.0.0.1 -p 7432 -XAtf load.sql 2>&1",
    ]
    .map(|script| Load(client(script).stdout(output.try_clone().unwrap()).spawn().unwrap()));
    let ids = || -> Vec<i64> {
        let text = fs::read_to_string(env.path("output")).unwrap();
        let parse = |line: &str| line.parse().unwrap_or_else(|_| panic!("request failed: {line}"));
        text.lines().filter(|line| !line.is_empty()).map(parse).collect()
    };
    wait_until("the clients receive IDs", || ids().len() > 100);

    administer(&[format!("ALTER ROLE {role} WITH PASSWORD = 'new'")]);
    install_credentials(&env, "new");
    served.signal(Signal::HUP);
    for node in 1..=3 {
        drop(Fault::kill(node));
        let target = ids().len() + PROGRESS;
        wait_until("the server reserves more IDs", || ids().len() > target);
    }

    let can_connect = |password: &str, ca: &str| {
        let script = format!("redis-cli -e -p 7379 --tls --cacert {ca} -a {password} INCR orders");
        client(&script).output().unwrap().status.success()
    };
    assert!(can_connect("new", "new.pem"));
    assert!(!can_connect("old", "new.pem"));
    assert!(!can_connect("new", "old.pem"));
    assert!(load.iter_mut().all(|client| client.0.try_wait().unwrap().is_none()));
    drop(load);
    assert_distinct(ids());
    served.signal(Signal::TERM);
    assert_eq!(served.wait().0, Some(0));
    assert!(env.ok(&["check", "serve.jsonl"]).contains("\n0 violations"));
    administer(&[format!("DROP KEYSPACE {role}"), format!("DROP ROLE {role}")]);
}
