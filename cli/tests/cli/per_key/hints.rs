//! Hints for a missing sequence, and for one of the wrong kind.

use super::{fails, ok, tickets, words};

const KEY_COMMANDS: [&str; 6] = [
    "import NAME -",
    "keys NAME",
    "alloc NAME --key a",
    "alloc NAME:a",
    "status NAME --key a",
    "advance NAME --key a --above 5",
];

#[test]
fn misspelled_name_gets_the_existing_name_and_no_advice_to_create() {
    let env = tickets();
    for command in KEY_COMMANDS.into_iter().chain(["alloc NAME", "drop NAME --yes"]) {
        let output = env.run(&words(&command.replace("NAME", "ticket")));
        assert!(output.contains("hint: did you mean `tickets`?"), "{output}");
        assert!(!output.contains("create"), "{output}");
    }
}

#[test]
fn ordinary_sequence_cannot_become_per_key() {
    let env = tickets();
    ok(&env, "create x");
    for command in ["create x --per-key", "create x --per-key --if-not-exists", "import x -"] {
        fails(&env, 1, "choose another name", command);
    }
    ok(&env, "drop x --yes");
    fails(&env, 1, "choose another name", "create x --per-key");
}
