//! Runs the recipe of `docs/guides/testing.md`, with this test's address and keyspace.

use std::path::Path;
use std::process::Command;

use test_support::node_addresses;

use crate::env::{LSEQ, lock_schema};
use crate::live::{Live, plain};

const PAGE: &str = include_str!("../../../docs/guides/testing.md");

fn block(language: &str) -> &'static str {
    let (_, rest) = PAGE.split_once(&format!("```{language}\n")).unwrap();
    rest.split("```").next().unwrap()
}

#[test]
#[ignore = "crashes: needs one Cassandra node with default settings"]
fn stock_the_recipe_starts_at_1_each_time_without_waiting_for_the_disks() {
    let live = Live::new();
    let store = format!("{}/{}", node_addresses()[0], live.keyspace());
    let recipe = block("sh").replace("127.0.0.1:9042/test_ids", &store);
    assert!(recipe.contains(&store), "the page names another store");
    let reset = [block("cql").replace("test_ids", &format!("\"{}\"", live.keyspace()))];

    let mut shell = live.env.isolate(Command::new("/bin/sh"));
    let path = format!("{}:/usr/bin:/bin", Path::new(LSEQ).parent().unwrap().display());
    shell.args(["-ec", &recipe]).env("PATH", path).env("TMPDIR", live.env.path(""));

    for _ in 0..2 {
        let schema_lock = lock_schema();
        let output = shell.output().unwrap();
        drop(schema_lock);

        let shown = live.env.snapshot(&output);
        assert!(output.status.success() && output.stdout.ends_with(b"\n1\n"), "{shown}");
        // Every wait for the disks is announced with its length.
        assert!(!shown.contains("(about "), "{shown}");
        plain(&reset).unwrap();
    }
}
