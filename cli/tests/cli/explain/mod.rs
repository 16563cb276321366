//! `lseq explain`: who took an id, and why one is missing.

mod input;
mod life;
mod live;
mod node;

use std::io::Write as _;
use std::process::Stdio;

use serde_json::Value;

use crate::env::{TestEnv, finish};

/// What a run prints, without clients and times.
fn shown(env: &TestEnv, arguments: &[&str]) -> String {
    let text = env.run(arguments);
    let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap();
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

/// `2026-12-20 10:02:11` becomes `[AT]`, and so does a span that begins with it.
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

/// The lines of `--json`, the verdict last, and the exit code. `used` is what standard input holds.
fn explained(env: &TestEnv, arguments: &[&str], used: &[i64]) -> (Vec<Value>, Option<i32>) {
    let mut command = env.command(&[&["explain", "--json"], arguments].concat());
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let lines = used.iter().map(|id| format!("{id}\n")).collect::<Vec<_>>().concat();
    // Without `--used -` nobody reads it.
    drop(child.stdin.take().unwrap().write_all(lines.as_bytes()));
    let output = finish(child);
    let text = String::from_utf8(output.stdout).unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    let lines: Vec<_> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert!(!lines.is_empty(), "{errors}");
    (lines, output.status.code())
}

/// First and last id of each part, and its fate.
fn fates(lines: &[Value]) -> Vec<(i64, i64, &str)> {
    let parts = lines.iter().filter(|line| line.get("fate").is_some());
    let id = |part: &Value, end: &str| part[end].as_i64().unwrap();
    parts
        .map(|part| (id(part, "first"), id(part, "last"), part["fate"].as_str().unwrap()))
        .collect()
}
