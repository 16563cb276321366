//! Runs each console block of the README in its own empty environment.

use crate::env::TestEnv;
use crate::live::Live;

const README: &str = include_str!("../../../README.md");

fn blocks() -> impl Iterator<Item = &'static str> {
    README.split("```console\n").skip(1).map(|rest| rest.split("```").next().unwrap())
}

fn cluster_block() -> &'static str {
    blocks().find(|block| block.contains("cassandra://")).unwrap()
}

/// Runs a block's commands and compares their output where the README shows it.
fn run(env: &TestEnv, block: &str) {
    for entry in block.split("$ ").skip(1) {
        let (command, expected) = entry.split_once('\n').unwrap();
        match &command.split_whitespace().collect::<Vec<_>>()[..] {
            ["cargo", "lseq", arguments @ ..] | ["lseq", arguments @ ..] => {
                let output = env.ok(arguments);
                assert!(expected.is_empty() || output == expected, "{command} printed {output}");
            }
            // The test environment provides the store.
            ["export", _] => {}
            _ => panic!("no test runs `{command}`"),
        }
    }
}

#[test]
fn local_examples_work_without_a_server() {
    let local: Vec<_> = blocks().filter(|block| *block != cluster_block()).collect();
    assert_eq!(local.len(), 2);
    for block in local {
        run(&TestEnv::bare(), block);
    }
}

#[test]
fn quick_start_keeps_its_state() {
    let env = TestEnv::bare();
    run(&env, blocks().next().unwrap());
    assert_eq!(env.ok(&["alloc", "demo"]), "4\n");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_cluster_example_works() {
    // This has created the keyspace, with as many replicas as the cluster can hold.
    run(&Live::ready().env, cluster_block());
}

#[test]
fn cluster_example_works_on_an_embedded_store() {
    run(&TestEnv::embedded(), &cluster_block().replace(" --rf 3", ""));
}
