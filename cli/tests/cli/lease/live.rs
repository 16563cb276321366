//! Leases on a three-node cluster. These tests check the documented time bounds, so they need
//! exclusive use of the cluster.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use test_support::Fault;

use super::{Host, WORK, is_running, signal_all};
use crate::env::wait_until;
use crate::live::Live;
use crate::undamaged::{UNDAMAGED, assert_undamaged_continues};

const TTL: Duration = Duration::from_secs(10);
const OPTIONS: [&str; 2] = ["--ttl", "10s"];
const HANGS: &str = "echo $$ > $0; sleep 600";

/// Returns the delay after which another client may take over a lease.
fn takeover_delay() -> Duration {
    TTL + TTL / 10
}

fn assert_within(limit: Duration, since: Instant) {
    let taken = since.elapsed();
    assert!(taken <= limit, "{taken:?} is more than {limit:?}");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_takeover_from_a_paused_host() {
    let live = Live::ready();
    let env = &live.env;
    let first = Host::started(env, "a", &OPTIONS, WORK);
    let second = Host::start(env, "b", &OPTIONS, WORK);
    let command = first.command(env);
    let all = first.processes(env);
    let stopped = Instant::now();
    signal_all(&all, Signal::STOP);
    second.wait_for_command(env);
    assert_within(takeover_delay() + Duration::from_secs(2), stopped);
    std::thread::sleep((2 * TTL).saturating_sub(stopped.elapsed()));
    let continued = Instant::now();
    signal_all(&all, Signal::CONT);
    assert_eq!(first.wait().0, Some(124));
    // Usually under a second; the margin allows for a loaded machine.
    assert_within(Duration::from_secs(5), continued);
    assert!(!is_running(command));
    assert_eq!(second.stop(Signal::TERM).0, Some(143));
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_stopped_lseq_loses_its_job_before_takeover() {
    super::takeover::check_stopped_lseq(&Live::ready().env, &OPTIONS);
}

/// Enough leases for each node to be the primary replica of at least one.
const HOSTS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_leases_survive_one_paused_node_but_not_two() {
    let live = Live::ready();
    live.env.ok(&["create", UNDAMAGED]);
    let env = &live.env;
    let start = |name: &&'static str| {
        let run = ["lease", "run", name, "--", "sh", "-c", HANGS, name];
        Host { lseq: env.spawn(&run), name }
    };
    let hosts: Vec<Host> = HOSTS.iter().map(start).collect();
    for host in &hosts {
        host.wait_for_command(env);
    }
    for node in 1..=3 {
        let _paused = Fault::pause(node);
        std::thread::sleep(Duration::from_secs(60));
        assert!(hosts.iter().all(|host| is_running(host.command(env))), "node {node}");
    }
    let commands: Vec<i32> = hosts.iter().map(|host| host.command(env)).collect();
    let paused = Instant::now();
    let nodes = [2, 3].map(Fault::pause);
    wait_until("the commands are dead", || !commands.iter().any(|id| is_running(*id)));
    // The TTL runs from the last renewal, which was sent before the pause.
    assert_within(Duration::from_secs(30), paused);
    for host in hosts {
        let (code, errors) = host.wait();
        assert_eq!(code, Some(124), "{errors}");
    }
    drop(nodes);
    env.ok(&["lease", "run", HOSTS[0], "--", "true"]);
    assert_undamaged_continues(env);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_no_wait_takes_over_only_from_a_dead_holder() {
    let live = Live::ready();
    let env = &live.env;
    let next = ["-q", "lease", "run", "job", "--no-wait", "--", "true"];
    let holder = Host::started(env, "a", &OPTIONS, HANGS);
    let asked = Instant::now();
    assert_eq!(env.run(&next), "--- exit 75\n");
    assert_within(Duration::from_secs(1), asked);
    holder.stop(Signal::KILL);
    // A holder is presumed alive for half a TTL after its last renewal.
    std::thread::sleep(TTL / 2);
    let asked = Instant::now();
    assert_eq!(env.run(&next), "");
    assert_within(takeover_delay() + Duration::from_secs(1), asked);
}
