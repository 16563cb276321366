//! Helpers that collect findings and apply their suggested fixes verbatim.

use std::process::Command;

use serde_json::Value;
use test_support::{node_addresses, nodetool, topology};

use crate::env::TestEnv;
use crate::live::{Live, plain};

/// Runs `lseq doctor --json`, checks its exit code and returns the findings.
pub(super) fn findings(env: &TestEnv) -> Vec<Value> {
    let output = env.output(&["doctor", "--json"]);
    let text = String::from_utf8(output.stdout).unwrap();
    let mut lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect(line)).collect();
    let verdict = lines.pop().unwrap_or_else(|| {
        panic!("no verdict: {}", String::from_utf8_lossy(&output.stderr));
    });
    let is_bad = ["danger", "outage"].iter().any(|level| verdict[*level] != 0);
    assert_eq!(output.status.code(), Some(i32::from(is_bad)), "{text}");
    lines
}

/// Returns the findings except those that a healthy ScyllaDB test cluster has too.
pub(super) fn unexpected_findings(env: &TestEnv) -> Vec<Value> {
    let is_expected = |finding: &Value| {
        let id_and_level = (finding["id"].as_str().unwrap(), finding["level"].as_str().unwrap());
        matches!(
            id_and_level,
            ("commitlog-periodic" | "vnode-topology", "advice") | ("paxos-state", "unseen")
        )
    };
    let mut found = findings(env);
    found.retain(|finding| !(topology().is_scylladb() && is_expected(finding)));
    found
}

pub(super) fn with_id(findings: &[Value], id: &str) -> Vec<Value> {
    findings.iter().filter(|finding| finding["id"] == id).cloned().collect()
}

pub(super) fn texts(list: &Value) -> Vec<String> {
    let list = list.as_array().unwrap().iter();
    list.map(|text| text.as_str().unwrap().to_owned()).collect()
}

pub(super) fn apply_fixes(live: &Live, findings: &[Value]) {
    assert!(!findings.is_empty(), "no findings to fix");
    for finding in findings {
        let lines = texts(&finding["mend"]);
        assert!(!lines.is_empty(), "{finding}");
        for line in lines {
            run_step(live, finding, &line);
        }
    }
}

#[track_caller]
fn run_step(live: &Live, finding: &Value, step: &str) {
    if let Some(arguments) = step.strip_prefix("nodetool ") {
        let named = texts(&finding["nodes"]);
        for (number, node) in (1..).zip(node_addresses()) {
            let forms = [node.ip().to_string(), node.to_string()];
            // A finding without nodes applies to all of them.
            if named.is_empty() || forms.iter().any(|form| named.contains(form)) {
                nodetool(&number.to_string(), arguments.split(' '));
            }
        }
    } else if step.starts_with("lseq ") {
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", step]);
        let directory = std::path::Path::new(crate::env::LSEQ).parent().unwrap();
        let output = live.env.isolate(shell).env("PATH", directory).output().unwrap();
        assert!(output.status.success(), "{step}: {}", String::from_utf8_lossy(&output.stderr));
    } else {
        plain(&[step.to_owned()]).unwrap();
    }
}
