//! A recovery starts from the IDs in the application's tables.

use test_support::assert_contains;

use crate::env::{TestEnv, finish};
use crate::live::{Live, plain};

const RECOVER: [&str; 4] = ["recover", "--execute", "--incomplete", "--wait=0s"];

/// A store beside the table `data`, and a host that keeps no watermarks.
struct Shop {
    live: Live,
    env: TestEnv,
}

impl Shop {
    /// Configures `columns`, in which `$` stands for the keyspace.
    fn new(columns: &str) -> Self {
        let live = Live::ready();
        let env = live.new_env().with("LSEQ_CONFIG", "lseq.toml").with("LSEQ_WATERMARK_DIR", "off");
        let shop = Self { live, env };
        shop.configure(columns);
        shop.execute(
            "CREATE TABLE $.data (id bigint PRIMARY KEY, copy bigint, n int, tenant text)",
        );
        shop
    }

    fn configure(&self, columns: &str) {
        self.env.write("lseq.toml", &format!("[columns]\n{}\n", self.qualify(columns)));
    }

    fn execute(&self, statement: &str) {
        plain(&[self.qualify(statement)]).unwrap();
    }

    fn qualify(&self, text: &str) -> String {
        text.replace('$', &format!("\"{}\"", self.live.keyspace()))
    }

    fn next(&self, name: &str) -> i64 {
        self.env.ok(&["alloc", name]).trim().parse().unwrap()
    }
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_incomplete_evidence_is_completed_from_the_configured_columns() {
    let shop = Shop::new("orders = ['$.data.id', '$.data.copy']\ntickets = '$.data.n:tenant'");
    let env = &shop.env;
    env.ok(&["create", "orders"]);
    env.ok(&["create", "refunds"]);
    env.ok(&["create", "tickets", "--per-key"]);
    shop.execute("INSERT INTO $.data (id, copy, n, tenant) VALUES (7, 5000000000, 300, 'acme')");

    for option in ["--no-scan", "--complete"] {
        let plan = env.run(&["recover", option]);
        assert!(!plan.contains("scanned") && !plan.contains("the data in"), "{plan}");
    }
    let plan = env.run(&["recover", "--scan-rate=0"]);
    assert_contains!(plan, "5000000000 from the data in");
    assert_contains!(plan, "no table was scanned for `refunds`;");

    let report = env.run(&RECOVER);
    assert_eq!(report.matches("note: scanned").count(), 3, "{report}");
    assert_eq!(shop.next("orders"), 6_000_000_001);
    assert_eq!(shop.next("tickets:acme"), 401);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_failed_scan_stops_the_sequence_until_a_recovery_has_its_data() {
    let shop = Shop::new("orders = '$.data.typo'");
    shop.env.ok(&["create", "orders"]);
    shop.execute("INSERT INTO $.data (id) VALUES (5000000000)");
    shop.env.fails(1, "typo does not exist", &RECOVER);
    shop.env.fails(1, "has not been recovered", &["alloc", "orders"]);

    // The unfinished recovery keeps its answer, whichever of two operators continues it.
    shop.configure("orders = '$.data.id'");
    let resume = ["recover", "--execute", "--complete", "--wait=0s"];
    for output in [shop.env.spawn(&resume), shop.env.spawn(&resume)].map(finish) {
        assert!(output.status.success(), "{output:?}");
    }
    assert!(shop.next("orders") > 6_000_000_000);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_independent_store_replaces_the_scan_until_a_client_bypasses_it() {
    let shop = Shop::new("orders = '$.data.id'");
    let env = &shop.env;
    let independent = "--watermark-store=sqlite:independent.db";
    env.ok(&["init", "--store=sqlite:independent.db"]);
    for name in ["orders", "refunds"] {
        env.ok(&["alloc", name, "--create", independent]);
    }
    shop.execute("INSERT INTO $.data (id) VALUES (5000000000)");
    assert!(!env.ok(&["recover", independent]).contains("the data in"));

    shop.next("refunds");
    shop.execute("UPDATE $.counters SET value = 1 WHERE name = 'refunds' IF EXISTS");
    env.ok(&["recover", "--execute", independent]);
    assert_eq!(shop.next("orders"), 6_000_000_001);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_narrow_column_limits_the_margin_and_must_hold_the_next_id() {
    let shop = Shop::new("orders = '$.data.n'");
    let env = &shop.env;
    env.ok(&["create", "orders"]);
    shop.execute("INSERT INTO $.data (id, n) VALUES (1, 47)");

    let report = env.ok(&RECOVER);
    assert_contains!(report, "may not cover a day of reserves");
    assert_contains!(report, "has type int, which can hold only");
    assert_eq!(shop.next("orders"), 47 + 21_474_836 + 1);
    assert_contains!(env.run(&["doctor", "--scan"]), "advice  narrow-column");

    shop.execute("INSERT INTO $.data (id, n) VALUES (2, 2147000000)");
    env.fails(1, "cannot hold the next ID, 2148000001", &RECOVER);
    env.ok(&[&RECOVER[..], &["--yes"]].concat());
    env.fails(1, "outage  narrow-column", &["doctor", "--scan"]);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_scan_starts_a_new_sequence_but_assumes_nothing_about_a_lost_one() {
    let shop = Shop::new("orders = '$.data.n'\nlost = '$.data.id'");
    let env = &shop.env;
    shop.execute("INSERT INTO $.data (id, n) VALUES (9, 62387)");
    env.fails(1, "62387 from the data in", &["recover"]);

    let report = env.ok(&["recover", "orders", "--execute", "--wait=0s"]);
    assert_contains!(report, "starts as a new one");
    assert_eq!(shop.next("orders"), 1_062_388);
    assert_eq!(env.json(&["status", "orders"])["max_value"], i32::MAX);

    env.fails(1, "no row or definition was found", &[&RECOVER[..], &["lost"]].concat());
    env.ok(&[&RECOVER[..], &["lost", "--increment=2"]].concat());
    assert_eq!(shop.next("lost"), 2_000_000_011);
}
