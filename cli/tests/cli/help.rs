//! Help text, shell completions and man pages. The full help text is checked in `reference.rs`.

use crate::env::TestEnv;

#[test]
fn no_arguments_prints_help_and_fails() {
    let output = TestEnv::bare().run(&[]);
    assert!(output.starts_with("--- exit 2\nUnique integer IDs"), "{output}");
}

#[test]
fn every_option_is_documented_within_100_columns() {
    let env = TestEnv::bare();
    std::fs::create_dir(env.path("pages")).unwrap();
    env.ok(&["man", "--dir", "pages"]);
    for page in std::fs::read_dir(env.path("pages")).unwrap() {
        // File names look like `lseq-migrate-seed.1`.
        let page = page.unwrap().file_name().into_string().unwrap();
        let subcommand = page.trim_end_matches(".1").split('-').skip(1);
        let help = env.ok(&subcommand.chain(["--help"]).collect::<Vec<_>>());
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
