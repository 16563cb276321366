//! The format of plain logs, and logs that cannot be written.

use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::process::Child;

use rustix::process::Signal;

use super::{Client, signal};
use crate::env::TestEnv;

fn announced_address(server: &mut Child) -> SocketAddr {
    let mut line = String::new();
    BufReader::new(server.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
    line.split_whitespace().find_map(|word| word.trim_end_matches(':').parse().ok()).expect(&line)
}

#[test]
fn a_log_without_a_reader_harms_nothing() {
    let env = TestEnv::embedded().with("LSEQ_SERVE_PASSWORD", "secret");
    let mut server = env.spawn(&["serve", "--create=orders", "--redis=127.0.0.1:0", "--linger=0s"]);
    drop(server.stderr.take());

    // Both a wrong password and a shutdown are logged.
    let reply = Client::connect(announced_address(&mut server)).request("AUTH wrong");
    signal(server.id().try_into().unwrap(), Signal::TERM);

    assert_eq!(server.wait().unwrap().code(), Some(0));
    assert!(reply.starts_with("-WRONGPASS"), "{reply}");
}

#[test]
fn names_that_look_like_fields_are_quoted() {
    let env = TestEnv::embedded();
    let names = ["orders", r#"a b=1 error="x""#];
    for name in names {
        env.ok(&["create", name]);
    }
    let mut server = env.spawn(&["serve", "--redis=127.0.0.1:0", "--linger=0s"]);
    let address = announced_address(&mut server);
    let replies = names.map(|name| {
        Client::connect(address).request(&format!("*2\r\n$4\r\nINCR\r\n${}\r\n{name}", name.len()))
    });
    signal(server.id().try_into().unwrap(), Signal::TERM);
    let log = String::from_utf8(server.wait_with_output().unwrap().stderr).unwrap();
    assert_eq!(replies, [":1", ":1"]);
    assert!(log.contains(" sequence=orders burned="), "{log}");
    assert!(log.contains(r#" sequence="a b=1 error=\"x\"" burned="#), "{log}");
}
