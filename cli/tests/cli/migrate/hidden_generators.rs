//! Counter tables and clocks, which move while a key's own table is quiet.

use test_support::assert_contains;

use super::CUTOVER;
use super::engine::{Engine, Shop, on_every_engine};

const HIBERNATE: &str = "CREATE TABLE hibernate_sequence (next_val bigint);
    INSERT INTO hibernate_sequence VALUES (5000100);
    CREATE TABLE country (id bigint PRIMARY KEY); INSERT INTO country VALUES (20);
    CREATE TABLE orders (id bigint PRIMARY KEY); INSERT INTO orders VALUES (5000000)";
const SEQUENCE: &str = "hibernate_sequence";
const ADD: [&str; 6] = ["migrate", "discover", "--headroom", "200", "--add-to", "plan.toml"];

on_every_engine!(
    counter_table_is_shared,
    counter_table_is_no_independent_key,
    clock_needs_a_boundary
);

/// Takes a pool of 50 IDs as Hibernate does: those up to the value that it reads.
fn pool(shop: &mut Shop) -> Option<[i64; 2]> {
    let value = shop.values(SEQUENCE, "next_val")[0];
    shop.session.run("UPDATE hibernate_sequence SET next_val = next_val + 50").ok()?;
    Some([value - 49, value])
}

fn counter_table_is_shared(engine: Engine) {
    for rows in ["move", "stay"] {
        let mut shop = Shop::new(engine, HIBERNATE);
        shop.env().plan_with(
            "200",
            &["--rows", rows, "--counter", "*=hibernate_sequence", "--pool-size=50"],
        );
        shop.env().seed_and_fence();
        let mut target = shop.alloc(SEQUENCE, 3);
        assert_eq!(target[0], 5_000_301);
        assert_eq!(shop.accepts("country", target[0]), rows == "stay", "{engine:?}");
        let extend = [
            "migrate",
            "extend",
            "plan.toml",
            "--headroom",
            "200",
            "--measure",
            "1ms",
            "--execute",
        ];
        for step in [&extend[..], &CUTOVER] {
            let pools: Vec<_> = (0..10).map_while(|_| pool(&mut shop)).collect();
            assert!((3..6).contains(&pools.len()), "{engine:?}: {pools:?}");
            target.extend(shop.alloc(SEQUENCE, 3));
            for [first, last] in pools {
                assert!(!target.iter().any(|id| (first..=last).contains(id)));
                assert!(shop.accepts("country", first) && shop.accepts("orders", last));
            }
            shop.env().ok(step);
        }
        assert_eq!(pool(&mut shop), None);
        shop.verify_and_roll_back();
        assert!(pool(&mut shop).unwrap()[0] > *target.last().unwrap(), "{engine:?}");
    }
}

fn counter_table_is_no_independent_key(engine: Engine) {
    let shop = Shop::new(engine, HIBERNATE);
    let env = shop.env();
    let discover =
        ["migrate", "discover", "--rows", "move", "--independent", "*", "--headroom", "200"];
    env.fails(1, "looks like a counter table", &[&discover[..], &["-o", "plan.toml"]].concat());
    assert!(!env.plan().contains("start_value ="), "{}", env.plan());
    env.ok(&[&discover[..], &["--ignore", SEQUENCE]].concat());
    env.ok(&[
        &ADD[..],
        &["--counter", "country,orders=hibernate_sequence.next_val", "--pool-size=50"],
    ]
    .concat());
    env.seed_and_fence();
}

/// Hibernate inserts the row when it first needs an ID, and starts it at 1.
#[test]
fn empty_counter_table_is_not_reported_as_advanced() {
    let sql =
        "CREATE TABLE orders_seq (next_val bigint); CREATE TABLE orders (id bigint PRIMARY KEY)";
    let shop = Shop::new(Engine::Sqlite, sql);
    shop.env()
        .plan_with("200", &["--rows", "stay", "--counter", "*={table}_seq", "--pool-size=50"]);
    shop.env().seed_and_fence();
    shop.alloc("orders", 1);
    shop.env().fails(1, "its counter table may have no row", &super::ROLLBACK);
}

fn clock_needs_a_boundary(engine: Engine) {
    let mut shop = Shop::new(
        engine,
        "CREATE TABLE posts (id bigint PRIMARY KEY); INSERT INTO posts VALUES (1700000000000);
         CREATE TABLE likes (id bigint PRIMARY KEY)",
    );
    let env = shop.env();
    let discover = ["migrate", "discover", "--rows", "move", "--measure", "1ms", "-o", "plan.toml"];
    env.fails(1, "--clock KEYS=LAST_ID", &[&discover[..], &["--independent", "posts"]].concat());
    env.fails(1, "a boundary beyond that", &[&ADD[..], &["--clock", "*=5"]].concat());
    env.ok(&[&ADD[..], &["--clock", "*=1800000000000"]].concat());
    env.seed_and_fence();
    assert_contains!(env.ok(&["migrate", "watch", "plan.toml", "--measure", "1ms"]), "its clock");
    assert_eq!(shop.alloc("likes", 1), [1_800_000_000_001]);
    assert!(shop.accepts("likes", 1_800_000_000_000) && !shop.accepts("posts", 1_800_000_000_001));
    shop.env().verify_exhausted();
}
