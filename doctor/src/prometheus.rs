//! A writer for the Prometheus text format, shared with `lseq serve`.

use std::fmt::{Display, Write as _};

/// Appends a gauge. Each sample is a list of `(label, value)` pairs and a number.
pub fn gauge<'a, const LABELS: usize>(
    text: &mut String,
    name: &str,
    help: &str,
    samples: impl IntoIterator<Item = ([(&'a str, &'a str); LABELS], impl Display)>,
) {
    metric(text, "gauge", name, help, samples);
}

/// Like [`gauge`], for a metric of any `kind`, such as `counter`.
pub fn metric<'a, const LABELS: usize>(
    text: &mut String,
    kind: &str,
    name: &str,
    help: &str,
    samples: impl IntoIterator<Item = ([(&'a str, &'a str); LABELS], impl Display)>,
) {
    // Writing to a string cannot fail.
    let _ = writeln!(text, "# HELP {name} {help}\n# TYPE {name} {kind}");
    for (labels, number) in samples {
        let labels = labels.map(|(label, value)| format!("{label}=\"{}\"", escape(value)));
        let _ = match LABELS {
            0 => writeln!(text, "{name} {number}"),
            _ => writeln!(text, "{name}{{{}}} {number}", labels.join(",")),
        };
    }
}

fn escape(value: &str) -> String {
    value.replace('\\', r"\\").replace('"', r#"\""#).replace('\n', r"\n")
}
