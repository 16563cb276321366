//! Tests of `lseq explain`.

mod duplicates;
mod input;
mod live;
mod reports;

use std::io::Write as _;
use std::process::Stdio;

use serde_json::Value;

use crate::env::{TestEnv, finish};

/// Runs `lseq` and replaces client names and timestamps with placeholders.
fn shown(env: &TestEnv, arguments: &[&str]) -> String {
    let text = env.run(arguments);
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let mut shown = String::new();
    for (index, piece) in text.split(&format!("{} (process ", host.trim())).enumerate() {
        if index == 0 {
            shown.push_str(piece);
        } else {
            let (_, rest) = piece.split_once(", lseq)").unwrap();
            shown.push_str("[CLIENT]");
            shown.push_str(rest);
        }
    }
    without_times(&shown)
}

/// Replaces timestamps and intervals with `[AT]`.
fn without_times(text: &str) -> String {
    let is_like = |text: &str, form: &str| {
        text.len() >= form.len()
            && text.bytes().zip(form.bytes()).all(|(byte, form)| match form {
                b'0' => byte.is_ascii_digit(),
                _ => byte == form,
            })
    };
    let (mut shown, mut rest) = (String::new(), text);
    while let Some(next) = rest.chars().next() {
        if is_like(rest, "0000-00-00 00:00:00") {
            shown.push_str("[AT]");
            rest = &rest[19..];
            if is_like(rest, " to 00:00:00") {
                rest = &rest[12..];
            }
        } else {
            shown.push(next);
            rest = &rest[next.len_utf8()..];
        }
    }
    shown
}

/// Runs `lseq explain --json` with `used` on standard input. Returns the output objects and the
/// exit code.
fn explained(env: &TestEnv, arguments: &[&str], used: &[i64]) -> (Vec<Value>, Option<i32>) {
    let mut command = env.command(&[&["explain", "--json"], arguments].concat());
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let lines = used.iter().map(|id| format!("{id}\n")).collect::<Vec<_>>().concat();
    // The write can fail, because only `--used -` reads standard input.
    drop(child.stdin.take().unwrap().write_all(lines.as_bytes()));
    let output = finish(child);
    let text = String::from_utf8(output.stdout).unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<_> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(!lines.is_empty(), "{errors}");
    (lines, output.status.code())
}

/// Returns the first ID, last ID and status of each reported range.
fn fates(lines: &[Value]) -> Vec<(i64, i64, &str)> {
    let parts = lines.iter().filter(|line| line.get("fate").is_some());
    let id = |part: &Value, end: &str| part[end].as_i64().unwrap();
    parts
        .map(|part| (id(part, "first"), id(part, "last"), part["fate"].as_str().unwrap()))
        .collect()
}
