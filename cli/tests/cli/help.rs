//! Help text, shell completions and man pages. The full help text is checked in `reference.rs`.

use crate::env::TestEnv;

#[test]
fn no_arguments_prints_help_and_fails() {
    let output = TestEnv::bare().run(&[]);
    assert!(output.starts_with("--- exit 2\nUnique integer IDs"), "{output}");
}

/// Returns the name of every command, such as `lseq migrate seed`, with its output for `flag`.
fn help_pages(flag: &str) -> Vec<(String, String)> {
    let env = TestEnv::bare();
    let exit_codes = ".SH\n\\&EXIT CODES\n.TP\n\\&0\n\\&Success\n";
    assert!(env.ok(&["man"]).contains(exit_codes), "a table must wrap at any width");
    std::fs::create_dir(env.path("pages")).unwrap();
    env.ok(&["man", "--dir", "pages"]);
    let files = std::fs::read_dir(env.path("pages")).unwrap();
    let pages = files.map(|file| {
        // File names look like `lseq-migrate-seed.1`.
        let name = file.unwrap().path().file_stem().unwrap().to_str().unwrap().replace('-', " ");
        let help = env.ok(&name.split(' ').skip(1).chain([flag]).collect::<Vec<_>>());
        (name, help)
    });
    pages.collect()
}

#[test]
fn short_help_fits_on_a_screen() {
    for (page, help) in help_pages("-h") {
        let options = help.split("\nExamples:").next().unwrap();
        assert!(options.lines().count() <= 40, "{page} has too many lines:\n{help}");
        assert!(help.lines().all(|line| line.chars().count() <= 100), "{page}:\n{help}");
        assert!(!help.contains("{\""), "{page} shows a JSON format:\n{help}");
        assert!(help.contains("see more with '--help'"), "{page}:\n{help}");
    }
}

#[test]
fn short_help_has_an_example_and_the_common_options() {
    let obvious = ["completions", "man", "lease status", "lease list", "lease break"];
    for (page, help) in help_pages("-h") {
        let is_obvious = obvious.iter().any(|name| page.ends_with(name));
        assert!(is_obvious || help.contains("\nExamples:\n  lseq "), "{page}:\n{help}");
    }

    let init = TestEnv::bare().ok(&["init", "-h"]);
    assert!(init.contains("--watermark-store <URL>") && !init.contains("--adopt"), "{init}");
}

#[test]
fn help_says_where_the_manual_is() {
    for flag in ["-h", "--help"] {
        let help = TestEnv::bare().ok(&[flag]);
        let (_, manual) = help.split_once("\nManual ").expect(&help);
        assert!(manual.contains(env!("CARGO_PKG_REPOSITORY")), "{help}");
    }
}

#[test]
fn the_list_of_commands_fits_in_80_columns() {
    let help = TestEnv::bare().ok(&["-h"]);
    let (commands, _) = help.split_once("\nOptions:").unwrap();
    assert!(commands.lines().all(|line| line.len() <= 80), "{commands}");
}

#[test]
fn every_command_is_in_one_group() {
    let help = TestEnv::bare().ok(&["--help"]);
    let groups = help.split("\n\n").filter_map(|section| section.split_once(" commands:\n"));
    let entries = groups.flat_map(|(_, entries)| entries.lines());
    let mut listed: Vec<_> = entries.filter_map(|line| line.split_whitespace().next()).collect();
    let pages = help_pages("-h");
    let names = pages.iter().filter_map(|(page, _)| page.strip_prefix("lseq "));
    let mut names: Vec<_> = names.filter(|name| !name.contains(' ')).collect();
    listed.sort_unstable();
    names.sort_unstable();
    assert_eq!(listed, names);
}

#[test]
fn every_option_is_documented_within_100_columns() {
    for (page, help) in help_pages("--help") {
        let mut lines = help.lines().peekable();
        while let Some(line) = lines.next() {
            assert!(line.chars().count() <= 100, "{page}: {line}");
            let is_option = line.starts_with("      --") || line.starts_with("  -");
            let below = lines.peek().copied().unwrap_or_default();
            let text = line.trim().split_once("  ").map_or(below, |(_, inline)| inline).trim();
            assert!(!is_option || text.starts_with(char::is_alphabetic), "{page}: {line}");
        }
    }
}

#[test]
fn help_is_also_a_command() {
    let env = TestEnv::bare();
    assert_eq!(env.ok(&["help"]), env.ok(&["--help"]));
    assert_eq!(env.ok(&["help", "lease", "run", "--", "x"]), env.ok(&["lease", "run", "--help"]));
}

#[test]
fn examples_that_need_no_cluster_work_as_printed() {
    let env = TestEnv::with_sequence(&["orders"]);
    // `recover` precedes `create`, whose per-key sequence would need a list of its keys.
    for command in [
        "init", "recover", "create", "alloc", "status", "advance", "list", "backup", "alter",
        "drop",
    ] {
        let help = env.ok(&[command, "--help"]);
        let lines = help.split_once("Examples:\n").unwrap().1.lines();
        let examples = lines.map_while(|line| line.strip_prefix("  lseq ")?.split("  ").next());
        let needs_cluster = |line: &str| line.contains("://") || line.contains("--column");
        let local: Vec<_> = examples.filter(|line| !needs_cluster(line)).collect();
        assert!(!local.is_empty(), "{help}");
        for example in local {
            env.ok(&example.split(' ').collect::<Vec<_>>());
        }
    }
}

#[test]
fn completions() {
    for shell in ["bash", "elvish", "fish", "powershell", "zsh"] {
        assert!(TestEnv::bare().ok(&["completions", shell]).contains("fail-above"), "{shell}");
    }
}

#[test]
#[cfg(feature = "migrate")]
fn man() {
    let env = TestEnv::bare();
    assert!(env.ok(&["man"]).contains(".SH NAME"));
    assert!(env.ok(&["man", "alloc"]).contains("lseq\\-alloc"));
    std::fs::create_dir(env.path("pages")).unwrap();
    env.ok(&["man", "--dir", "pages"]);
    let page = env.read("pages/lseq-advance.1");
    assert!(page.contains("dry\\-run"), "{page}");
    assert!(env.read("pages/lseq-migrate-seed.1").contains("recreate"));
    assert!(env.ok(&["man", "migrate", "seed"]).contains("lseq\\-migrate\\-seed"));
    insta::assert_snapshot!(env.run(&["man", "alloc", "seed"]), @"
    --- exit 2
    error: there is no subcommand `seed`

    hint: `alloc` has no subcommands
    ");
    insta::assert_snapshot!(env.run(&["man", "--dir", "absent"]), @"
    --- exit 1
    error: cannot write absent/lseq.1
    caused by: No such file or directory (os error 2)

    hint: --dir must be an existing, writable directory
    ");
}

#[test]
fn version() {
    assert_eq!(TestEnv::bare().ok(&["--version"]), format!("lseq {}\n", env!("CARGO_PKG_VERSION")));
}
