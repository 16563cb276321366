//! `--dry-run` in the commands for which it is the default.

use crate::env::TestEnv;

#[test]
fn the_flag_states_the_default() {
    let env = TestEnv::with_sequence(&["orders"]);
    for command in [["recover", "--incomplete"], ["move", "--to=sqlite:new.db"]] {
        assert_eq!(env.ok(&[&command[..], &["--dry-run"]].concat()), env.ok(&command));
    }

    assert!(!env.path("new.db").exists());
    assert_eq!(env.ok(&["alloc", "orders"]), "1\n");
}

#[test]
fn the_flag_conflicts_with_every_option_that_writes() {
    const CONFLICT: &str = "'--dry-run' cannot be used with";
    let env = TestEnv::bare();

    env.fails(2, CONFLICT, &["recover", "--dry-run", "--execute"]);
    env.fails(2, CONFLICT, &["recover", "--dry-run", "--publish"]);
    env.fails(2, CONFLICT, &["move", "--to=sqlite:new.db", "--dry-run", "--execute"]);
    if cfg!(feature = "migrate") {
        for step in ["seed", "fence", "extend", "cutover", "rollback"] {
            env.fails(2, CONFLICT, &["migrate", step, "plan.toml", "--dry-run", "--execute"]);
        }
    }
}
