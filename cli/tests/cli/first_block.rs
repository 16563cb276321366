//! A process looks up the start of its first block in the tables that `[columns]` names.

use std::process::Command;

use test_support::{assert_contains, example};

use crate::create::columns::Shop;
use crate::env::{finish, ids, wait_until};
use crate::serve::Served;

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_a_first_block_that_is_in_use_stops_every_kind_of_process() {
    let shop = Shop::new("orders = ['$.n', '$.id']\nother = '$.n'");
    let env = &shop.env;
    env.ok(&["create", "orders", "other"]);

    // To a new host, a restored store looks as if these IDs had never been reserved.
    let insert_ahead = |distance: i64| {
        let id = env.json(&["status", "orders"])["value"].as_i64().unwrap() + distance;
        shop.insert(id, 0);
        id
    };
    let id = insert_ahead(2);
    let refusal = env.run(&["alloc", "orders", "--count=3"]);
    assert!(refusal.starts_with("--- exit 1"), "{refusal}");
    assert_contains!(refusal, &format!("ID {id}, which is already in"), "lseq recover --column");

    // The next block is free, but the table may have later IDs.
    env.fails(1, "has not been recovered", &["alloc", "orders"]);
    let recover = || env.ok(&["recover", "--incomplete", "--execute", "--wait=0s"]);
    recover();

    let id = insert_ahead(1);
    let library = env.isolate(Command::new(example("readme"))).output().unwrap();
    assert_contains!(env.snapshot(&library), &format!("IdInUse {{ id: {id},"));

    recover();
    let last = insert_ahead(1) + 5000;
    let server = Served::start(env, &[]);
    for _ in 0..2 {
        assert_contains!(server.client().request("INCR orders"), "has stopped");
    }
    assert!(server.client().request("INCR other").starts_with(':'));

    shop.insert(last, 0);
    recover();
    wait_until("the server resumes", || server.client().request("INCR orders").starts_with(':'));
    assert!(server.client().id() > last);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_other_ids_and_failed_lookups_stop_nothing() {
    let shop = Shop::new("orders = ['$.id', '$.n', '$_missing.id']");
    let env = &shop.env;
    env.ok(&["create", "orders", "--start=1"]);

    // Neither a row just beyond the block, nor a column that would need a scan, counts.
    shop.insert(4, 1);
    assert_eq!(env.run(&["alloc", "orders", "--count=3"]), "1\n2\n3\n");
    env.ok(&["advance", "orders", "--above=4"]);

    for _ in 0..2 {
        for output in [(); 3].map(|()| env.spawn(&["alloc", "orders"])).map(finish) {
            assert!(output.status.success(), "{output:?}");
            shop.insert(ids(&output.stdout)[0], 0);
        }
    }
}
