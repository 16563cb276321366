//! A server repairs a restored SQLite store from its declared watermark store.

use scylla::errors::DbError;
use serde_json::Value;
use sqlx::{Connection as _, PgConnection};
use test_support::assert_contains;
use tokio::runtime::Runtime;

use super::tickets::Tickets;
use super::{Client, Served};
use crate::env::{TestEnv, wait_until};
use crate::mock;

const RECOVERING: &str = "is being recovered";

/// Creates a store with the sequence `orders` and the protection `independent`.
fn deployment() -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_WATERMARK_STORE", "sqlite:independent.db");
    env.ok(&["init", "--protection=independent"]);
    env.ok(&["create", "orders"]);
    env
}

/// Replaces the contents of the store with those of `backup.db`, in one transaction.
fn restore(env: &TestEnv) {
    let backup = env.path("backup.db");
    let store = env.execute(&format!("ATTACH '{}' AS backup", backup.display()));
    // Some tables are created on first use, so the backup can lack them.
    let steps = "SELECT group_concat(step, ';') FROM (
        SELECT 'DELETE FROM main.' || name AS step FROM main.sqlite_schema WHERE type = 'table'
        UNION ALL SELECT format('INSERT INTO main.%s SELECT * FROM backup.%s', name, name)
        FROM backup.sqlite_schema WHERE type = 'table')";
    let steps: String = store.query_row(steps, [], |row| row.get(0)).unwrap();
    store.execute_batch(&format!("BEGIN IMMEDIATE; {steps}; COMMIT")).unwrap();
}

fn get(server: &Served, path: &str) -> String {
    Client::connect(server.http).http(&format!("GET {path}"), "").1
}

fn status(server: &Served) -> Value {
    serde_json::from_str(&get(server, "/v1/sequences")).unwrap()
}

fn status_of(server: &Served, name: &str) -> Value {
    let status = status(server);
    let mut listed = status["sequences"].as_array().unwrap().iter();
    listed.find(|listed| listed["name"] == name).unwrap().clone()
}

/// Returns the value of `lamport_seq_{metric}` for a sequence.
fn sample(server: &Served, metric: &str, name: &str) -> Option<u64> {
    let prefix = format!("lamport_seq_{metric}{{sequence=\"{name}\"}} ");
    get(server, "/metrics").lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok())
}

/// Repeats a request while the server asks for that, and returns its result. The server must stay
/// ready and report no stop.
fn retry(server: &Served, mut request: impl FnMut(&mut Client) -> Result<i64, String>) -> i64 {
    let mut result = Err(String::new());
    wait_until("the recovery ends", || {
        result = request(&mut server.client());
        let Err(error) = &result else { return true };
        assert_contains!(error, RECOVERING);
        assert_contains!(server.get("/readyz"), " 200 ");
        let metrics = get(server, "/metrics");
        let is_stop = |line: &str| line.starts_with("lamport_seq_stopped{") && line.ends_with(" 1");
        assert!(!metrics.lines().any(is_stop), "{metrics}");
        false
    });
    result.unwrap()
}

fn next_order(client: &mut Client) -> Result<i64, String> {
    next(client, "orders")
}

fn next(client: &mut Client, name: &str) -> Result<i64, String> {
    let reply = client.request(&format!("INCR {name}"));
    reply.strip_prefix(':').map(|id| id.parse().unwrap()).ok_or(reply)
}

/// Waits until the server refuses a sequence for good, and asserts that it issues no ID meanwhile.
pub(super) fn wait_for_stop(server: &Served, name: &str) -> String {
    let mut reply = String::new();
    wait_until("the sequence stops", || {
        reply = server.client().request(&format!("INCR {name}"));
        !reply.contains(RECOVERING)
    });
    assert!(reply.starts_with("-ERR"), "{reply}");
    assert_eq!(sample(server, "stopped", name.split(':').next().unwrap()), Some(1));
    reply
}

/// A repair would reissue IDs that are missing from the watermark store.
#[test]
fn clients_without_the_independent_store_are_refused() {
    const REQUIRED: &str = "requires a watermark store that this client does not use";
    let env = deployment();
    env.ok(&["create", "tickets", "--per-key"]);
    let store = format!("sqlite:{}", env.path("ids.db").display());
    let without = TestEnv::bare().with("LSEQ_STORE", &store);
    without.write("keys.csv", "acme,5\n");

    let before = env.ok(&["list", "--json"]);
    for command in [
        "list",
        "alloc orders",
        "alloc tickets --key acme",
        "import tickets keys.csv",
        "create items",
        "advance orders --above 100",
        "alter orders --max 1000",
        "drop orders --yes",
        "status orders",
        "backup ids.jsonl",
        "recover --execute",
        "move --to sqlite:new.db --execute",
        "doctor",
    ] {
        without.fails(1, REQUIRED, &command.split(' ').collect::<Vec<_>>());
    }
    assert_eq!(env.ok(&["list", "--json"]), before);
    without.ok(&["lease", "list"]);
}

#[test]
fn sequences_and_keys_continue_after_a_restore() {
    let env = deployment();
    let tickets = Tickets::create(&env);
    let server = Served::start(&env, &[]);
    let keys = ["before", "both", "after"].map(str::to_owned);
    tickets.assert_continue(&server, &keys[..2]);
    env.copy("ids.db", "backup.db");
    tickets.assert_continue(&server, &keys[1..]);
    let last = server.client().id();
    assert_eq!(sample(&server, "auto_recoveries_total", "orders"), Some(0));

    restore(&env);
    for key in keys.iter().rev() {
        assert_eq!(retry(&server, |client| tickets.next(client, key)), 0, "the gap in {key}");
    }
    // The buffer hides the restore from requests, so the server must find it by itself.
    wait_until("the repair", || sample(&server, "auto_recoveries_total", "orders") == Some(1));
    let id = retry(&server, next_order);
    assert!(id > last, "{id}");
    // Two keys have lost numbers, and each counts as a repair.
    for (name, count) in [("orders", 1), ("tickets", 2)] {
        assert_eq!(sample(&server, "auto_recoveries_total", name), Some(count), "{name}");
        let status = status_of(&server, name);
        let recovery = &status["auto_recovered"];
        assert_eq!((&recovery["skipped"], &recovery["count"]), (&"0".into(), &count.into()));
        assert_eq!(status["problem"], Value::Null);
    }
}

#[test]
fn server_that_starts_after_a_restore_recovers_without_a_request() {
    let env = deployment();
    env.copy("ids.db", "backup.db");
    env.ok(&["alloc", "orders", "--count=500"]);
    restore(&env);
    let server = Served::start(&env, &["--only=orders"]);
    wait_until("the sequence is open", || {
        assert_ne!(sample(&server, "stopped", "orders"), Some(1));
        status_of(&server, "orders")["server"]["state"] == "ready"
    });
    wait_until("the server is ready", || server.get("/readyz").contains(" 200 "));
    assert!(retry(&server, next_order) > 500);
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_every_protocol_asks_for_a_retry_while_a_repair_cannot_write() {
    const UNAVAILABLE: &str = "was not available";
    let env = deployment();
    env.copy("ids.db", "backup.db");
    env.ok(&["alloc", "orders"]);
    restore(&env);
    // The repair cannot write until this transaction ends.
    let writer = env.execute("BEGIN IMMEDIATE");
    let arguments = ["serve", "--wait=1s"];
    let server = Served::start_exactly(env.command(&[]), arguments.into_iter());
    assert_contains!(server.client().request("INCR orders"), UNAVAILABLE);
    let (code, body) = Client::connect(server.http).http("POST /v1/sequences/orders/ids", "");
    assert!(code == 503 && body.contains(UNAVAILABLE), "{body}");
    let error = Runtime::new().unwrap().block_on(async {
        let url = format!("postgres://test@{}/ids", server.postgres);
        let mut postgres = PgConnection::connect(&url).await.unwrap();
        sqlx::query("SELECT nextval('orders')").execute(&mut postgres).await.unwrap_err()
    });
    assert_contains!(format!("{error:?}"), "53000", UNAVAILABLE);
    assert_ne!(sample(&server, "stopped", "orders"), Some(1));
    drop(writer);
    let mut id = Err(String::new());
    wait_until("the sequence continues", || {
        id = next_order(&mut server.client());
        id.is_ok()
    });
    assert!(id.unwrap() > 1);
}

#[test]
fn drop_that_was_undone_is_repeated_until_a_revival() {
    let env = deployment();
    env.ok(&["create", "unused"]);
    env.copy("ids.db", "backup.db");
    env.ok(&["alloc", "orders"]);
    for name in ["orders", "unused"] {
        env.ok(&["drop", name, "--yes"]);
    }
    restore(&env);
    let server = Served::start_exactly(env.command(&[]), ["serve"].into_iter());
    for name in ["orders", "unused"] {
        assert!(server.client().request(&format!("INCR {name}")).starts_with('-'));
    }
    server.wait_for_log("dropped the sequence again", 2);
    env.fails(1, "it was dropped", &["alloc", "unused"]);
    env.ok(&["recover", "orders", "--revive", "--execute"]);
    wait_until("the sequence is revived", || {
        next_order(&mut server.client()).is_ok_and(|id| id > 1)
    });
}

#[test]
#[ignore = "real-time: waits for a timer of the product"]
fn real_time_keys_that_are_older_than_the_watermark_store_need_no_operator() {
    let env = TestEnv::embedded();
    env.ok(&["alloc", "tickets", "--key=idle", "--create"]);
    let env = env.with("LSEQ_WATERMARK_STORE", "sqlite:independent.db");
    env.ok(&["init", "--protection=independent"]);
    env.copy("ids.db", "backup.db");
    env.ok(&["alloc", "tickets:busy"]);
    restore(&env);

    let server = Served::start(&env, &[]);
    for key in ["busy", "idle"] {
        assert_eq!(retry(&server, |client| next(client, &format!("tickets:{key}"))), 2, "{key}");
    }
}

#[test]
fn unfinished_recovery_of_an_operator_is_not_cut_short() {
    let env = deployment();
    env.ok(&["alloc", "tickets", "--key=acme", "--create"]);
    env.fails(1, "--key-margin", &["recover", "--execute", "--incomplete"]);
    let server = Served::start(&env, &[]);
    wait_for_stop(&server, "tickets:acme");
    server.wait_for_log("it awaits an operator's recovery", 1);
}

#[test]
fn without_the_declaration_a_restore_stops_the_sequence() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.ok(&["--store=sqlite:independent.db", "init"]);
    let env = env.with("LSEQ_WATERMARK_STORE", "sqlite:independent.db");
    env.copy("ids.db", "backup.db");
    let server = Served::start(&env, &[]);
    server.client().id();
    wait_until("the server is ready", || status(&server)["server"]["problem"].is_null());
    restore(&env);
    wait_until("the sequence stops", || sample(&server, "stopped", "orders") == Some(1));
    assert_contains!(server.client().request("INCR orders"), "lseq recover");
    assert_eq!(status(&server)["server"]["problem"], "all sequences have stopped");
    assert_eq!(status_of(&server, "orders")["auto_recovered"], Value::Null);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
fn status_gives_the_verdict_of_doctor() {
    let cluster = mock::with_protection_off().each(|node| {
        node.refuse("system_views.settings", DbError::Unauthorized, "no SELECT permission");
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let env = TestEnv::bare().with("LSEQ_STORE", &running.url());
    env.write("lseq.toml", "doctor.accept = ['paxos-v1']");
    let arguments = ["serve", "--config=lseq.toml"];
    let server = Served::start_exactly(env.command(&[]), arguments.into_iter());
    wait_until("the store is examined", || !status(&server)["doctor"].is_null());
    let findings = status(&server)["doctor"]["findings"].take();
    let level_of =
        |id| findings.as_array().unwrap().iter().find(|it| it["id"] == id).map(|it| &it["level"]);
    assert_eq!(level_of("commitlog-periodic"), Some(&"danger".into()));
    assert_eq!(level_of("paxos-v1"), None);
}
