//! On three real nodes. Times are those of the design: these tests have the cluster for themselves.

use std::time::{Duration, Instant};

use rustix::process::Signal;
use test_support::Fault;

use super::{Host, WORK, runs, signal_all};
use crate::env::wait_until;
use crate::live::Live;

const TTL: Duration = Duration::from_secs(10);
const OPTIONS: [&str; 2] = ["--ttl", "10s"];
const HANGS: &str = "echo $$ > $0; sleep 600";

/// When another client may take over a lease.
fn take_over() -> Duration {
    TTL + TTL / 10
}

fn assert_within(limit: Duration, since: Instant) {
    let taken = since.elapsed();
    assert!(taken <= limit, "{taken:?} is more than {limit:?}");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_the_next_host_takes_over_from_one_that_stands_still() {
    let live = Live::ready();
    let env = &live.env;
    let first = Host::started(env, "a", &OPTIONS, WORK);
    let second = Host::start(env, "b", &OPTIONS, WORK);
    let command = first.command(env);
    let all = first.processes(env);
    let stopped = Instant::now();
    signal_all(&all, Signal::STOP);
    second.wait_for_command(env);
    assert_within(take_over() + Duration::from_secs(2), stopped);
    std::thread::sleep((2 * TTL).saturating_sub(stopped.elapsed()));
    let continued = Instant::now();
    signal_all(&all, Signal::CONT);
    assert_eq!(first.ended().0, Some(124));
    // As a rule within a second. This machine may have more to do.
    assert_within(Duration::from_secs(5), continued);
    assert!(!runs(command));
    second.signal(Signal::TERM);
    assert_eq!(second.ended().0, Some(143));
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_the_command_of_a_stopped_lseq_is_dead_before_the_next_begins() {
    super::failures::a_stopped_lseq(&Live::ready().env, &OPTIONS);
}

/// As many leases as it takes for each node to be the first replica of some.
const HOSTS: [&str; 6] = ["a", "b", "c", "d", "e", "f"];

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_one_paused_node_costs_no_lease_and_two_cost_all_in_time() {
    let live = Live::ready();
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
        assert!(hosts.iter().all(|host| runs(host.command(env))), "node {node}");
    }
    let commands: Vec<i32> = hosts.iter().map(|host| host.command(env)).collect();
    let paused = Instant::now();
    let nodes = [2, 3].map(Fault::pause);
    wait_until("the commands are dead", || !commands.iter().any(|id| runs(*id)));
    // The last renewal was sent before the pause: that is when the ttl began.
    assert_within(Duration::from_secs(30), paused);
    for host in hosts {
        let (code, errors) = host.ended();
        assert_eq!(code, Some(124), "{errors}");
    }
    drop(nodes);
    env.done(&["lease", "run", HOSTS[0], "--", "true"]);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_who_doesnt_wait_gets_the_lease_of_a_dead_holder_and_no_other() {
    let live = Live::ready();
    let env = &live.env;
    let next = ["-q", "lease", "run", "job", "--no-wait", "--", "true"];
    let holder = Host::started(env, "a", &OPTIONS, HANGS);
    let asked = Instant::now();
    assert_eq!(env.run(&next), "--- exit 75\n");
    assert_within(Duration::from_secs(1), asked);
    holder.signal(Signal::KILL);
    holder.ended();
    // Within half a ttl after its last sign of life, nobody can tell that it has died.
    std::thread::sleep(TTL / 2);
    let asked = Instant::now();
    assert_eq!(env.run(&next), "");
    assert_within(take_over() + Duration::from_secs(1), asked);
}
