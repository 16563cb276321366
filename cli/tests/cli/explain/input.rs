//! Validation of `--used` lists and other arguments.

use crate::env::TestEnv;

#[test]
fn invalid_lists_are_rejected_before_connecting() {
    // The store does not exist, so connecting would produce a different error.
    let env = TestEnv::bare().with("LSEQ_STORE", "sqlite:none.db");
    let hint = "provide one ID per line, as printed by `psql -Atc 'SELECT number FROM invoices'`";
    let explain = ["explain", "orders", "1", "9", "--used", "used"];
    for (list, why) in [
        (&b"number,total\n1,9.99\n"[..], "line 2: `1,9.99` is not an ID"),
        (
            b"1\ncaf\xe9\n",
            "cannot read the list\ncaused by: line 2 is not UTF-8: save the file as UTF-8",
        ),
        (b"1\n2\n1.234\n", "line 3: `1.234` is not an ID"),
    ] {
        std::fs::write(env.path("used"), list).unwrap();
        env.fails(2, &format!("error: used: {why}\n\nhint: {hint}\n"), &explain);
    }
    env.fails(2, "nowhere", &["explain", "orders", "1", "9", "--used", "nowhere"]);
    env.fails(2, "", &["explain", "orders", "1", "--used", "used"]);
    for id in ["9223372036854775808", "x", "1.5"] {
        env.fails(2, "", &["explain", "orders", id]);
    }
}

#[test]
#[ignore = "exhaustive: reads a million IDs"]
fn exhaustive_a_list_with_too_many_gaps_is_refused() {
    let env = TestEnv::with_sequence(&["orders"]);
    let odd_ids: Vec<_> = (1..=2_000_001).step_by(2).map(|id| id.to_string()).collect();
    env.write("used", &odd_ids.join("\n"));

    let explain = |last| ["explain", "orders", "1", last, "--used", "used"];
    env.fails(2, "more than 1000000 gaps", &explain("2000001"));
    env.fails(1, "IN USE", &explain("9"));
}
