//! Compatibility with the first release (2076d05). `released/` contains a store, a plan and a
//! history written by that release.

use insta::assert_snapshot;

use crate::env::{TestEnv, ids};

/// Copies the fixtures into a new test directory.
fn released() -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db");
    let files: [(&str, &[u8]); 4] = [
        ("ids.db", include_bytes!("released/ids.db")),
        ("shop.db", include_bytes!("released/shop.db")),
        ("plan.toml", include_bytes!("released/plan.toml")),
        ("web-1.jsonl", include_bytes!("released/web-1.jsonl")),
    ];
    let dir = env.path("").canonicalize().unwrap();
    for (name, bytes) in files {
        std::fs::write(env.path(name), bytes).unwrap();
    }
    // A plan identifies its store by absolute path.
    let plan = include_str!("released/plan.toml").replace("[FOLDER]", dir.to_str().unwrap());
    env.write("plan.toml", &plan);
    env
}

#[test]
fn first_release_sequences_continue() {
    let env = released();
    assert_snapshot!(env.run(&["list"]), @r"
    VALUE            REMAINING      USED      FULL  STATE    NAME
        1  9223372036854775806  < 0.01 %  < 0.01 %  -        blank\u{20}
       -2  9223372036854775806  < 0.01 %  < 0.01 %  -        falling
     5003  9223372036854770804  < 0.01 %  < 0.01 %  -        invoices
     1070  9223372036854774737       0 %  < 0.01 %  -        items
        1  9223372036854775806  < 0.01 %  < 0.01 %  dropped  old
     6002  9223372036854769805  < 0.01 %  < 0.01 %  -        orders
        2  9223372036854775805  < 0.01 %  < 0.01 %  -        tickets
    ");
    for (sequence, next) in
        [("invoices", 5004), ("falling", -3), ("tickets", 3), ("blank ", 2), ("orders", 6003)]
    {
        assert_eq!(ids(env.ok(&["alloc", sequence]).as_bytes()), [next], "{sequence}");
    }
    env.fails(1, "it was dropped", &["alloc", "old"]);
}

#[test]
#[cfg(feature = "migrate")]
fn first_release_plan_runs_to_completion() {
    let env = released();
    let step =
        |name: &str, options: &[&str]| env.ok(&[&["migrate", name, "plan.toml"], options].concat());
    assert_snapshot!(step("verify", &[]), @"
    items: at 1070, the source at 70
    orders: at 6002, the source at 5000
    verification succeeded for 2 sequences
    ");
    step("seed", &["--execute"]);
    step("fence", &["--measure", "1ms", "--execute"]);
    step("cutover", &["--measure", "1ms", "--execute"]);
    let back = step("rollback", &["--execute", "--json"]);
    assert!(back.contains(r#"{"sequence":"orders","reserved":6002,"#), "{back}");
}

#[test]
fn first_release_history_is_checked() {
    assert_snapshot!(released().run(&["check", "web-1.jsonl"]), @"
    10 events of 2 runs: 5 IDs of 2 sequences issued by 2 generators
    2 reservations, 0 failed, 0 unknown; 0 faults, 0 stops
    0 violations
    ");
}
