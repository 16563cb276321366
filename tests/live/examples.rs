//! Runs the examples that need a cluster.

use std::process::Command;

use lamport_seq::{Catalog, Definition};
use test_support::{assert_contains, example, replicas, run_example};
use tokio::sync::Mutex;

use crate::support::{Keyspace, contact_points};

/// Held while a table `orders` exists. Its rows keep any store from starting that sequence at 1.
static ORDERS: Mutex<()> = Mutex::const_new(());

async fn drop_orders(keyspace: &Keyspace) {
    keyspace.execute(&format!("DROP TABLE {}.orders", keyspace.name)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_existing_session_example() {
    let _orders = ORDERS.lock().await;
    let keyspace = Keyspace::create(replicas()).await;
    let node = &contact_points()[0];
    let name = keyspace.name.clone();
    let environment = [("CASSANDRA", node.as_str()), ("KEYSPACE", name.as_str())];
    assert_eq!(run_example("existing_session", &environment), "order 1\n");
    assert_eq!(
        run_example("existing_session", &environment),
        "order 101\n",
        "a restart burns a block"
    );

    let mut other_store = Command::new(example("existing_session"));
    let output = other_store.envs(environment).env("LSEQ_STORE", "sqlite:ids.db").output().unwrap();
    assert_contains!(String::from_utf8_lossy(&output.stderr), "names another store");
    drop_orders(&keyspace).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_on_duty_example() {
    let keyspace = Keyspace::create(replicas()).await;
    let node = &contact_points()[0];
    let environment = [("CASSANDRA", node.as_str()), ("KEYSPACE", keyspace.name.as_str())];
    let expected = "\
one write per row: 3 on duty, 2 leave, 1 left
one partition: 4 on duty, 3 want to leave: [\"left\", \"left\", \"stays\"], 2 left
retry: same outcome
";
    assert_eq!(run_example("on_duty", &environment), expected);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_tutorial_stores_orders() {
    let _orders = ORDERS.lock().await;
    let keyspace = Keyspace::create(replicas()).await;
    let definition = Definition::builder().start_value(1001).build().unwrap();
    Catalog::new(&keyspace.connect().await).create("orders", definition).await.unwrap();
    let url = format!("cassandra://{}/{}", contact_points()[0], keyspace.name);
    for items in ["lamp desk", "chair"] {
        let mut command = Command::new(example("tutorial"));
        let output = command
            .env("LSEQ_STORE", &url)
            .env("LSEQ_WATERMARK_DIR", "off")
            .args(items.split(' '))
            .output()
            .unwrap();
        assert!(output.status.success() && !output.stdout.is_empty(), "{output:?}");
        let transcript = format!("{items}\n{}", String::from_utf8_lossy(&output.stdout));
        assert!(
            include_str!("../../docs/guides/tutorial.md").contains(&transcript),
            "{transcript}"
        );
    }
    drop_orders(&keyspace).await;
}
