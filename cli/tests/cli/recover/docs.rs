//! Runs each console block of `docs/reference/lost-writes.md` in a shell and compares its
//! standard output.

use std::path::Path;
use std::process::Command;

use crate::env::{LSEQ, TestEnv};

const PAGE: &str = include_str!("../../../../docs/reference/lost-writes.md");

#[test]
fn examples_print_what_the_page_shows() {
    run_examples(PAGE, 1);
}

/// Runs the `count` console blocks of `page`, each in an empty directory.
pub(crate) fn run_examples(page: &str, count: usize) {
    let blocks: Vec<_> = page.split("```console\n").skip(1).collect();
    assert_eq!(blocks.len(), count);
    let path = format!("{}:/usr/bin:/bin", Path::new(LSEQ).parent().unwrap().display());
    for block in blocks {
        let lines = block.lines().take_while(|line| *line != "```");
        let (commands, expected): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with("$ "));
        let env = TestEnv::bare().with("PATH", &path);
        let mut shell = env.isolate(Command::new("/bin/sh"));
        let output = shell.args(["-ec", &commands.join("\n").replace("$ ", "")]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        let directory = env.path("").canonicalize().unwrap();
        let printed =
            String::from_utf8_lossy(&output.stdout).replace(directory.to_str().unwrap(), "/srv");
        assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
    }
}
