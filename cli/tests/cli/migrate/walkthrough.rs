//! Runs the walkthrough in docs/guides/migration.md and compares its output.

use super::server::Database;
use crate::env::{TestEnv, ids};

const MANUAL: &str = include_str!("../../../../docs/guides/migration.md");
const OPERATIONS: &str = include_str!("../../../../docs/guides/operations.md");

/// Returns the manual's SQL and console blocks in order.
fn blocks() -> impl Iterator<Item = (&'static str, &'static str)> {
    // Every second piece is inside a code block.
    let fenced = MANUAL.split("```").skip(1).step_by(2);
    fenced
        .filter_map(|block| block.split_once('\n'))
        .filter(|(kind, _)| ["sql", "console"].contains(kind))
}

#[test]
#[ignore = "sources: needs PostgreSQL"]
fn sources_documented_walkthrough_works() {
    let database = Database::postgres();
    let env = &database.env;
    env.ok(&["init"]);
    let mut runs = 0;
    for (kind, block) in blocks() {
        if kind == "sql" {
            database.run(block);
            continue;
        }
        for step in block.split("$ ").skip(1) {
            // Blocks in a list are indented.
            let step = step.replace("\n   ", "\n");
            let (command, expected) = step.split_once('\n').unwrap();
            let Some(arguments) = command.strip_prefix("lseq ") else {
                assert!(command.starts_with("export LSEQ_"), "unsupported command `{command}`");
                continue;
            };
            let arguments: Vec<&str> = arguments.split_whitespace().collect();
            assert_eq!(env.ok(&arguments), expected, "{command}");
            runs += 1;
        }
    }
    assert!(runs >= 5, "{runs}");
}

#[test]
fn documented_staging_store_leaves_production_alone() {
    let (_, section) = OPERATIONS.split_once("## Staging and CI").unwrap();
    let run = |env: &TestEnv, block: usize| {
        let commands = section.split("```").nth(2 * block + 1).unwrap().lines();
        for arguments in commands.filter_map(|line| line.trim().strip_prefix("lseq ")) {
            env.ok(&arguments.split_whitespace().collect::<Vec<_>>());
        }
    };
    let production = super::shop("CREATE TABLE orders (id INTEGER PRIMARY KEY AUTOINCREMENT)");
    production.plan_with("10", &["--rows=stay", "--strict=orders"]);
    production.seed_and_fence();
    production.ok(&["create", "refunds"]);
    let staging = TestEnv::embedded();
    // The second round refreshes the environment.
    for last in [15, 20] {
        production.ok(&["alloc", "orders", "--count=5"]);
        let before = production.ok(&["list", "--json"]);
        run(&production, 0);
        std::fs::rename(production.path("ids.jsonl"), staging.path("ids.jsonl")).unwrap();
        run(&staging, 1);
        assert!(ids(staging.ok(&["alloc", "orders"]).as_bytes())[0] > last);
        staging.ok(&["alloc", "refunds"]);
        assert_eq!(production.ok(&["list", "--json"]), before);
    }
    test_support::assert_contains!(staging.ok(&["--json", "status", "orders"]), "\"strict\":true");
}
