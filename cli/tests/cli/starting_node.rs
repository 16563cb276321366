//! `lseq init` and `lseq serve` can start before their node.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::process::Child;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use test_support::assert_contains;

use crate::env::TestEnv;

const INIT: [&str; 2] = ["init", "--rf=1"];
#[cfg(feature = "serve")]
const SERVE: [&str; 2] = ["serve", "--http=127.0.0.1:0"];

/// Returns an environment whose store closes each connection, as a port that Docker has published
/// does until the node listens. Once the flag is set, it responds in another protocol instead.
fn starting() -> (TestEnv, Arc<AtomicBool>) {
    let port = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("cassandra://{}/shop", port.local_addr().unwrap());
    let responds = Arc::new(AtomicBool::new(false));

    let flag = responds.clone();
    thread::spawn(move || {
        for mut connection in port.incoming().flatten() {
            let responds = flag.load(Ordering::SeqCst);
            thread::spawn(move || {
                drop(connection.peek(&mut [0]));
                if responds {
                    drop(connection.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n"));
                    drop(connection.read_to_end(&mut Vec::new()));
                }
            });
        }
    });
    (TestEnv::bare().with("LSEQ_STORE", &url), responds)
}

/// Calls `on_wait` once the process has reported its wait. Returns its exit code and its further
/// messages.
fn after_wait(mut child: Child, on_wait: impl FnOnce(&Child)) -> (Option<i32>, String) {
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
    assert!(lines.any(|line| line.contains("can be reached")));
    on_wait(&child);

    let messages: Vec<_> = lines.collect();
    (child.wait().unwrap().code(), messages.join("\n"))
}

#[test]
fn the_wait_lasts_until_the_port_responds_and_ends_at_a_refusal() {
    for command in [
        INIT,
        #[cfg(feature = "serve")]
        SERVE,
    ] {
        let (env, responds) = starting();
        let (code, messages) =
            after_wait(env.spawn(&command), |_| responds.store(true, Ordering::SeqCst));
        assert_eq!(code, Some(1), "{messages}");
        assert_contains!(messages, "did not respond with CQL");
    }
}

#[test]
fn init_gives_up_at_its_timeout() {
    let (env, _) = starting();
    let began = Instant::now();
    env.fails(4, "error: cannot connect to cassandra://", &["init", "--rf=1", "--timeout=2s"]);
    assert!(began.elapsed() >= Duration::from_secs(2));
}

#[test]
#[cfg(feature = "serve")]
fn sigterm_ends_a_waiting_server() {
    use rustix::process::Signal;

    let (env, _) = starting();
    let terminate =
        |child: &Child| crate::env::signal(child.id().try_into().unwrap(), Signal::TERM);
    assert_eq!(after_wait(env.spawn(&SERVE), terminate).0, Some(0));
}
