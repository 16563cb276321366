//! The status line that a slow command shows on a terminal.

use std::net::TcpListener;
use std::process::Command;

use test_support::assert_contains;

use crate::env::{LSEQ, TestEnv};

const STATUS: &str = "still working";

fn on_terminal(env: &TestEnv, arguments: &str) -> Command {
    let mut script = env.isolate(Command::new("script"));
    script.args(["-qec", &format!("'{LSEQ}' {arguments}"), "/dev/null"]).env("TERM", "xterm");
    script
}

#[test]
#[ignore = "tools: needs `script` from util-linux"]
fn tools_connecting_shows_a_status_only_on_a_terminal() {
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("cassandra://{}/ids", silent.local_addr().unwrap());
    let env = TestEnv::bare().with("LSEQ_STORE", &url).with("LSEQ_TIMEOUT", "8s");
    let redirected = env.spawn(&["list"]);

    let shown = env.snapshot(&on_terminal(&env, "list").env("NO_COLOR", "1").output().unwrap());
    assert_contains!(shown, STATUS);
    assert_contains!(shown, " s)\r\x1b[Kerror: ");

    let logged = env.snapshot(&redirected.wait_with_output().unwrap());
    assert!(logged.starts_with("--- exit 4\nerror: "), "{logged}");
}

#[test]
#[ignore = "tools: needs `script` from util-linux"]
fn tools_the_command_of_a_lease_has_the_terminal_to_itself() {
    let env = TestEnv::with_sequence(&["orders"]);
    let line = "lease run report -- /bin/sh -c 'printf before; sleep 5; printf after'";
    assert_contains!(env.snapshot(&on_terminal(&env, line).output().unwrap()), "beforeafter");
}
