//! Lists of used ids that are none, and other bad input.

use crate::env::TestEnv;

#[test]
fn a_list_that_is_none_is_refused_before_anything_is_sent() {
    // There is no store either, and nobody asks it.
    let env = TestEnv::bare().with("LSEQ_STORE", "sqlite:none.db");
    let hint =
        "write one id a line and nothing else, as `psql -Atc 'SELECT number FROM invoices'` does";
    let explain = ["explain", "orders", "1", "9", "--used", "used"];
    for (list, why) in [
        (&b"number,total\n1,9.99\n"[..], "line 2: `1,9.99` is no id"),
        (
            b"1\ncaf\xe9\n",
            "it can't be read\ncaused by: line 2 is not UTF-8: save the file as UTF-8",
        ),
        (b"1\n2\n1.234\n", "line 3: `1.234` is no id"),
    ] {
        std::fs::write(env.path("used"), list).unwrap();
        env.refuses(2, &format!("error: used: {why}\n\nhint: {hint}\n"), &explain);
    }
    env.refuses(2, "nowhere", &["explain", "orders", "1", "9", "--used", "nowhere"]);
    env.refuses(2, "", &["explain", "orders", "1", "--used", "used"]);
    for id in ["9223372036854775808", "x", "1.5"] {
        env.refuses(2, "", &["explain", "orders", id]);
    }
}
