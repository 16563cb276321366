//! Checks that no message spells out a command, which would escape the cases.
//!
//! A message may refer to the help of a subcommand. It may also name a subcommand that cannot run
//! without arguments, as in "`lseq drop` retires a sequence", unless it says to run it.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::env::TestEnv;

const SOURCES: [&str; 6] =
    ["src", "bench/src", "cli/src", "doctor/src", "migrate/src", "serve/src"];

/// The files and directories that may spell out commands.
const EXEMPT: [&str; 4] = [
    "src/error/suggestion.rs",
    // These add options to suggestions, and record the command line of a benchmark.
    "cli/src/report.rs",
    "cli/src/store_options.rs",
    "cli/src/commands/bench/page.rs",
];

/// Returns the string literals outside attributes, tests and constants named `AFTER_HELP`.
fn literals(code: TokenStream) -> Vec<String> {
    let (mut found, mut is_attribute, mut is_skipped) = (Vec::new(), false, false);
    for token in code {
        match &token {
            TokenTree::Group(group) if is_attribute => {
                let attribute = group.to_string().replace(' ', "");
                is_skipped |= attribute == "[cfg(test)]" || attribute.starts_with("[cfg(all(test,");
            }
            TokenTree::Group(group) if is_skipped => {
                is_skipped = group.delimiter() != Delimiter::Brace;
            }
            TokenTree::Group(group) => found.extend(literals(group.stream())),
            TokenTree::Ident(name) => is_skipped |= name == "AFTER_HELP",
            TokenTree::Punct(mark) => is_skipped &= !matches!(mark.as_char(), ';' | ','),
            TokenTree::Literal(literal) if !is_skipped => {
                let text = literal.to_string();
                found.push(text.split("\\\n").map(str::trim_start).collect());
            }
            TokenTree::Literal(_) => {}
        }
        let is = |text| matches!(&token, TokenTree::Punct(mark) if mark.as_char() == text);
        is_attribute = is('#') || is_attribute && is('!');
    }
    found
}

/// Finds the commands that source code spells out.
struct Scanner {
    env: TestEnv,
    /// The output of `--help` for each subcommand, or `None` if it does not exist.
    help: BTreeMap<String, Option<String>>,
}

impl Scanner {
    fn new() -> Self {
        Self { env: TestEnv::bare(), help: BTreeMap::new() }
    }

    fn commands(&mut self, code: &str) -> Vec<String> {
        let mut found = Vec::new();
        for literal in literals(code.parse().unwrap()) {
            for (at, _) in literal.match_indices("lseq ") {
                let (before, rest) = (&literal[..at], &literal[at + "lseq ".len()..]);
                let arguments = rest.split(['`', '"']).next().unwrap();
                let is_order = before.trim_end_matches('`').to_lowercase().ends_with("run ");
                // The error messages of a fence start with the name of the program.
                let is_command =
                    before.ends_with(['`', '"']) && !arguments.starts_with("migrate: ");
                if is_order || is_command && !self.is_reference(arguments) {
                    found.push(format!("lseq {arguments}"));
                }
            }
        }
        found
    }

    fn is_reference(&mut self, arguments: &str) -> bool {
        let subcommand = arguments.trim_end_matches("--help");
        if !subcommand.chars().all(|c| c.is_ascii_lowercase() || c == ' ') {
            return false;
        }
        let help = self.help.entry(subcommand.to_owned()).or_insert_with(|| {
            let words: Vec<_> = subcommand.split_whitespace().chain(["--help"]).collect();
            let output = self.env.output(&words);
            output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
        });
        let Some(help) = help else { return false };
        let needs_arguments = |line: &str| line.starts_with("Usage:") && line.contains('<');
        subcommand != arguments || help.lines().any(needs_arguments)
    }

    fn scan(&mut self, root: &Path, path: &Path) -> Vec<String> {
        let relative = path.strip_prefix(root).unwrap();
        if EXEMPT.iter().any(|exempt| relative == Path::new(exempt))
            || path.file_stem().unwrap() == "tests"
        {
            return Vec::new();
        }
        if path.is_dir() {
            let entries = fs::read_dir(path).unwrap();
            return entries.flat_map(|entry| self.scan(root, &entry.unwrap().path())).collect();
        }
        if path.extension().is_none_or(|extension| extension != "rs") {
            return Vec::new();
        }
        let commands = self.commands(&fs::read_to_string(path).unwrap());
        commands.iter().map(|command| format!("{}: {command}", relative.display())).collect()
    }
}

#[test]
fn no_message_spells_out_a_command() {
    let (root, mut scanner) =
        (Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap(), Scanner::new());
    let found = SOURCES.map(|source| scanner.scan(root, &root.join(source))).concat();
    assert!(found.is_empty(), "build these commands with `Suggestion`: {found:#?}");
}

#[test]
fn scan_tells_commands_from_references() {
    let code = r#"
        /// Run `lseq init`.
        #[command(after_help = "lseq list")]
        const AFTER_HELP: &str = "`lseq list`";
        #[cfg(test)]
        mod tests { const HINT: &str = "`lseq list`"; }
        const ALLOWED: [&str; 2] = ["see `lseq init --help`", "`lseq drop` retires it"];
        fn hints() {
            format!("try `lseq \
                status {name}`, or `lseq list`");
            ["Run `lseq drop`", "lseq init --adopt", "`lseq typo --help`"]
        }
    "#;
    let expected = ["status {name}", "list", "drop", "init --adopt", "typo --help"];
    assert_eq!(Scanner::new().commands(code), expected.map(|rest| format!("lseq {rest}")));
}
