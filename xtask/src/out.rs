//! Console output that tolerates a closed pipe.

use std::fmt::Arguments;
use std::io::Write as _;

/// Prints a result line to stdout.
pub(crate) fn result(line: Arguments<'_>) {
    let _ = writeln!(std::io::stdout(), "{line}");
}

/// Prints an empty line and a two-column table to stdout.
pub(crate) fn table(lines: &[(&str, String)]) {
    result(format_args!(""));
    for (name, value) in lines {
        result(format_args!("{name:<22}  {value}"));
    }
}

/// Prints progress, a warning or an error to stderr.
pub(crate) fn note(line: Arguments<'_>) {
    let _ = writeln!(std::io::stderr(), "{line}");
}
