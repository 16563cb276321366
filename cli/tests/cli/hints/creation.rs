//! Cases for a creation that was refused.

use lamport_seq::__private::Suggestion;
use lamport_seq::Definition;

use super::{Case, NAME, fail, next, succeed, used};
use crate::create::columns::Shop;

pub(super) fn later_start(case: &Case) {
    for (flags, start, above, is_large) in [
        ("", 5001, 5000, false),
        ("--increment -1 --if-not-exists", -50, -49, false),
        ("--type int", 900_000_001, 900_000_000, true),
    ] {
        let env = used(flags);
        let create = format!(r#"lseq create {flags} --start {start} -- "$NAME""#);
        let advance = Suggestion::AdvanceAbove { name: NAME, above, is_large };
        case.follow(&env, &fail(&env, &create), advance, &[]);
        assert_eq!(next(&env, NAME), start);
        assert!(!fail(&env, &create).contains("advance"));
    }
}

pub(super) fn live_full_table(case: &Case) {
    let shop = Shop::new("up = '$.n'\ndown = '$.id'\nkeyed = '$.n:tenant'\nmissing = '$.n'");
    let env = &shop.env;
    let without_servers = [("--execute", "--execute --wait=0s")];
    shop.insert(-7, 500);

    let new = Definition::builder;
    for (name, flags, definition) in [
        ("up", "", new()),
        ("down", "--increment -2 --type int", new().increment_by(-2).int()),
        ("keyed", "--per-key", new().strict(true)),
    ] {
        let create = format!("lseq create {name} --if-not-exists {flags}");
        let definition = definition.build().unwrap();
        let is_per_key = name == "keyed";
        let recover =
            Suggestion::CreateBeyondRows { name, definition: Some(&definition), is_per_key };
        case.follow(env, &fail(env, &create), recover, &without_servers);
        succeed(env, &create);
    }

    let message = fail(env, "lseq alloc missing");
    assert!(!message.contains("lseq create"), "{message}");
    let recover =
        Suggestion::CreateBeyondRows { name: "missing", definition: None, is_per_key: false };
    case.follow(env, &message, recover, &without_servers);

    assert!(next(env, "down") < -7);
    for name in ["up", "keyed:acme", "missing"] {
        assert!((501..2_000_000).contains(&next(env, name)), "{name}");
    }
}
