//! What the first release (2076d05) has stored is read, whole: a store, a plan, a history. `released/` has them as it wrote them,
//! and its commands with all their options.

use insta::assert_snapshot;

use crate::env::{TestEnv, ids};

/// The files in a folder of the test's own.
fn released() -> TestEnv {
    let env = TestEnv::embedded().with("LSEQ_SOURCE", "sqlite:shop.db");
    let files: [(&str, &[u8]); 4] = [
        ("ids.db", include_bytes!("released/ids.db")),
        ("shop.db", include_bytes!("released/shop.db")),
        ("plan.toml", include_bytes!("released/plan.toml")),
        ("web-1.jsonl", include_bytes!("released/web-1.jsonl")),
    ];
    let folder = env.path("").canonicalize().unwrap();
    for (name, bytes) in files {
        std::fs::write(env.path(name), bytes).unwrap();
    }
    // A plan is for one file, by its whole path.
    let plan = include_str!("released/plan.toml").replace("[FOLDER]", folder.to_str().unwrap());
    env.write("plan.toml", &plan);
    env
}

#[test]
fn sequences_of_the_first_release_go_on() {
    let env = released();
    assert_snapshot!(env.run(&["list"]), @r#"
                   VALUE            REMAINING      USED  STATE    NAME
                       1  9223372036854775806  < 0.01 %  -        blank\u{20}
                      -2  9223372036854775806  < 0.01 %  -        falling
                    5003  9223372036854770804  < 0.01 %  -        invoices
                    1070  9223372036854774737       0 %  -        items
                       1  9223372036854775806  < 0.01 %  dropped  old
                    6002  9223372036854769805  < 0.01 %  -        orders
                       2  9223372036854775805  < 0.01 %  -        tickets
    "#);
    for (sequence, next) in
        [("invoices", 5004), ("falling", -3), ("tickets", 3), ("blank ", 2), ("orders", 6003)]
    {
        assert_eq!(ids(env.done(&["alloc", sequence]).as_bytes()), [next], "{sequence}");
    }
    env.refuses(1, "it was dropped", &["alloc", "old"]);
}

#[test]
fn a_plan_of_the_first_release_is_carried_out_to_its_end() {
    let env = released();
    let step = |name: &str, options: &[&str]| {
        env.done(&[&["migrate", name, "plan.toml"], options].concat())
    };
    assert_snapshot!(step("verify", &[]), @"
    items: at 1070, the source at 70
    orders: at 6002, the source at 5000
    ");
    step("seed", &["--execute"]);
    step("fence", &["--measure", "1ms", "--execute"]);
    step("cutover", &["--measure", "1ms", "--execute"]);
    let back = step("rollback", &["--execute", "--json"]);
    assert!(back.contains(r#"{"sequence":"orders","reserved":6002,"#), "{back}");
}

#[test]
fn a_history_of_the_first_release_is_checked() {
    assert_snapshot!(released().run(&["check", "web-1.jsonl"]), @"
    10 events of 2 runs: 5 IDs of 2 sequences issued by 2 generators
    2 reservations, 0 failed, 0 unknown; 0 faults, 0 stops
    0 violations
    ");
}

/// Where an option has a `=`, its default follows.
#[test]
fn commands_of_the_first_release_are_understood() {
    let env = TestEnv::bare();
    for line in include_str!("released/commands.txt").lines() {
        // With `--help` at its end, a command is read and not carried out.
        let help = env.done(&line.split(' ').chain(["--help"]).collect::<Vec<_>>());
        let help = help.split_whitespace().collect::<Vec<_>>().join(" ");
        for word in line.split(' ').filter(|word| word.starts_with("--")) {
            let Some((option, default)) = word.split_once('=') else { continue };
            let (_, text) = help.split_once(&format!("{option} <")).unwrap();
            let (_, told) = text.split_once("[default: ").unwrap();
            assert!(told.starts_with(&format!("{default}]")), "{line}: {word}");
        }
    }
}
