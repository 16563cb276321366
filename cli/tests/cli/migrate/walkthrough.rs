//! Runs the walkthrough in docs/guides/migration.md and compares its output.

use super::server::Database;

const MANUAL: &str = include_str!("../../../../docs/guides/migration.md");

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
