//! Callers create their sequences through a server with `--allow-create`.

use std::thread;

use scylla::errors::DbError;
use test_support::assert_contains;
use test_support::mock_cql::{Cluster, SAFE};
use tokio::runtime::Runtime;

use super::Served;
use crate::env::{TestEnv, assert_distinct, words};
use crate::live::{Live, plain};

fn serve(env: &TestEnv, options: &str) -> Served {
    Served::start_exactly(env.command(&[]), format!("serve --allow-create{options}").split(' '))
}

#[track_caller]
fn assert_put(server: &Served, request: &str, status: u16, text: &str) {
    let (found, body) = server.put(&format!("/v1/sequences/{request}"));
    assert_eq!(found, status, "{request}: {body}");
    assert_contains!(body, text);
}

#[test]
fn a_request_can_be_repeated_but_not_changed() {
    let env = TestEnv::with_sequence(&["old"]);
    env.ok(&words("drop old --yes"));
    let server = serve(&env, "");
    assert_eq!(server.post("/v1/sequences/orders/ids").0, 404);

    for (request, status, text) in [
        ("orders?start=5&max=99", 200, r#""created":true"#),
        ("orders?max=99&start=5", 200, r#""created":false"#),
        ("orders?start=5", 409, "max 99"),
        ("orders?start=6&max=99", 409, "start 5"),
        ("orders?start=5&max=99&per_key=true", 409, "per-key"),
        ("tickets?per_key=true", 200, r#""per_key":true"#),
        ("tickets", 409, "key"),
        ("tickets:acme", 409, "key"),
        ("old", 500, "dropped"),
        ("a%0Ab", 400, "name"),
        ("refunds?strat=5", 400, "nothing was created"),
    ] {
        assert_put(&server, request, status, text);
    }
    assert_eq!(server.client().request("INCR orders"), ":5");

    env.ok(&words("alter orders --max 500"));
    assert_put(&server, "orders?start=5&max=99", 200, r#""max_value":"500""#);
}

#[test]
fn nothing_is_created_without_the_option_the_password_or_a_listed_name() {
    let env = TestEnv::with_sequence(&["orders"]);
    env.write("password", "secret");
    assert_put(&Served::start(&env, &[]), "refunds", 403, "--allow-create");
    assert_put(&serve(&env, " --password-file=password"), "refunds", 401, "password");
    assert_put(&serve(&env, " --only=orders"), "refunds", 404, "--only");
    env.fails(1, "refunds", &words("status refunds"));
}

#[test]
fn a_lost_sequence_is_not_created_again() {
    let env = TestEnv::with_sequence(&["other"]).with("LSEQ_WATERMARK_DIR", "marks");
    env.copy("ids.db", "snapshot.db");
    env.ok(&words("alloc orders --create"));
    std::fs::copy(env.path("snapshot.db"), env.path("ids.db")).unwrap();
    assert_put(&serve(&env, ""), "orders", 500, "stopped");
}

#[test]
fn a_table_that_the_server_may_not_read_needs_a_start() {
    let reason = "User app has no SELECT permission on <table app.orders> or any of its parents";
    let cluster = Cluster::with_tables().each(|node| {
        node.settings(&SAFE);
        node.declare_off();
        node.empty_table("app", "orders");
        node.refuse("app.orders", DbError::Unauthorized, reason);
    });
    let runtime = Runtime::new().unwrap();
    let running = runtime.block_on(cluster.start());
    let server = serve(&TestEnv::bare().with("LSEQ_STORE", &running.url()), "");

    assert_put(&server, "orders", 500, "app.orders.id cannot be read");
    // The mock cannot complete a creation.
    let (_, body) = server.put("/v1/sequences/orders?start=1");
    assert!(!body.contains("cannot be read"), "{body}");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_twenty_callers_create_a_sequence_beside_its_table() {
    let live = Live::ready();
    let keyspace = live.keyspace();
    let name = live.env.name().to_lowercase();
    let table = format!("\"{keyspace}\".new_{name}");
    plain(&[
        format!("CREATE TABLE {table} (id int PRIMARY KEY)"),
        format!("CREATE TABLE \"{keyspace}\".full_{name} (id bigint PRIMARY KEY)"),
        format!("INSERT INTO \"{keyspace}\".full_{name} (id) VALUES (9)"),
    ])
    .unwrap();
    let hosts = [live.new_env(), live.new_env()];
    let servers = hosts.each_ref().map(|host| serve(host, " --wait=1m"));

    let deploy = |server: &Served| {
        assert_put(server, &format!("new_{name}"), 200, r#""max_value":"2147483647""#);
        let id: i64 = server.client().request(&format!("INCR new_{name}"))[1..].parse().unwrap();
        plain(&[format!("INSERT INTO {table} (id) VALUES ({id})")]).unwrap();
        id
    };
    assert_distinct(thread::scope(|scope| {
        let instances = servers.iter().cycle().take(20).map(|it| scope.spawn(move || deploy(it)));
        Vec::from_iter(Vec::from_iter(instances).into_iter().map(|it| it.join().unwrap()))
    }));

    live.env.ok(&words(&format!("alter new_{name} --max 5000000000")));
    assert_put(&servers[0], &format!("new_{name}"), 200, "5000000000");
    assert_put(&servers[0], &format!("full_{name}?start=9"), 409, "would repeat ID 9");
    assert_put(&servers[0], &format!("full_{name}?start=10"), 200, "true");
}
