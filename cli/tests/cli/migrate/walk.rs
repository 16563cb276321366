//! The walk of docs/migration.md, step by step as it stands there.

use super::server::Database;

const WALK: &str = include_str!("../../../../docs/migration.md");

/// The walk's blocks of SQL and of commands, in their order.
fn blocks() -> impl Iterator<Item = (&'static str, &'static str)> {
    // Every other piece lies within a fence.
    let fenced = WALK.split("```").skip(1).step_by(2);
    fenced
        .filter_map(|block| block.split_once('\n'))
        .filter(|(kind, _)| ["sql", "console"].contains(kind))
}

#[test]
#[ignore = "sources: needs a PostgreSQL"]
fn sources_the_walk_of_the_documentation_works() {
    let database = Database::postgres();
    let env = &database.env;
    env.done(&["init"]);
    let mut runs = 0;
    for (kind, block) in blocks() {
        if kind == "sql" {
            database.run(block);
            continue;
        }
        for step in block.split("$ ").skip(1) {
            let (command, shown) = step.split_once('\n').unwrap();
            let Some(arguments) = command.strip_prefix("lseq ") else {
                assert!(command.starts_with("export LSEQ_"), "nothing runs `{command}`");
                continue;
            };
            let arguments: Vec<&str> = arguments.split_whitespace().collect();
            assert_eq!(env.done(&arguments), shown, "{command}");
            runs += 1;
        }
    }
    assert!(runs >= 5, "{runs}");
}
