//! Per-key sequences through several server processes.

use std::thread;

use rustix::process::Signal;
use serde_json::Value;
use sqlx::postgres::PgConnectOptions;
use sqlx::{Connection as _, PgConnection};

use super::{Client, Served};
use crate::env::TestEnv;
use crate::live::Live;

const KEYS: [&str; 3] = ["acme", "Acme", "Acme.com"];

/// Allocates one number from `key` over each protocol.
async fn allocate(served: &Served, key: &str) -> [i64; 3] {
    let redis = served.client().request(&format!("INCR tickets:{key}"));
    let options = PgConnectOptions::new_without_pgpass().host("127.0.0.1");
    let options = options.port(served.postgres.port()).username("app");
    let mut connection = PgConnection::connect_with(&options).await.unwrap();
    let query = sqlx::query_scalar("SELECT nextval('tickets:' || $1)").bind(key);
    let postgres = query.fetch_one(&mut connection).await.unwrap();
    let request = format!("POST /v1/sequences/tickets/ids?key={key}");
    let (_, body) = Client::connect(served.http).http(&request, "");
    let http = serde_json::from_str::<Value>(&body).unwrap()["ranges"][0]["first_number"].as_i64();
    [redis[1..].parse().expect(&redis), postgres, http.expect(&body)]
}

fn assert_consecutive_across_servers_and_restarts(env: &TestEnv) {
    env.ok(&["create", "tickets", "--per-key"]);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let start = || Served::start(env, &["--key-cache=2", "--linger=0s", "--wait=30s"]);
    for first in [1, 10] {
        let [one, other] = [start(), start()];
        let check = |key| {
            let ids = [&one, &other, &one].map(|served| runtime.block_on(allocate(served, key)));
            assert_eq!(ids.concat(), (first..first + 9).collect::<Vec<_>>(), "{key}");
        };
        thread::scope(|scope| {
            for key in KEYS {
                scope.spawn(move || check(key));
            }
        });
        for served in [one, other] {
            served.signal(Signal::TERM);
            let (code, log) = served.wait();
            assert!(code == Some(0) && !log.contains("acme"), "{log}");
        }
    }
    assert_eq!(env.ok(&["alloc", "tickets", "--key", "Acme.com"]).trim(), "19");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_per_key_numbers_are_consecutive_across_servers_and_restarts() {
    assert_consecutive_across_servers_and_restarts(&TestEnv::embedded());
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_per_key_numbers_are_consecutive_across_servers_and_restarts() {
    assert_consecutive_across_servers_and_restarts(&Live::ready_for_keys().env);
}

#[test]
fn key_cache_size_is_validated() {
    let env = TestEnv::embedded();
    env.write("lseq.toml", "[serve]\nkey_cache = 10000001\n");
    for option in ["--key-cache=10000001", "--config=lseq.toml"] {
        env.fails(2, "key cache size", &["serve", "--redis=127.0.0.1:0", option]);
    }
}
