//! Migrates the stores that 0.1.9 has left without a protection, on a node with default settings.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};

use super::host::{Host, Programs, TIMEOUT};
use super::{Release, directory, new_store};
use crate::cluster::ClusterSpec;
use crate::exec::{self, Output};
use crate::server::Server;
use crate::{interrupt, out};

/// The last release that issues IDs from a cluster without a recorded protection.
pub(super) const RELEASE: Release = Release(9);

const WATERMARK_STORE: &str = "sqlite:watermarks.db";
const NEXT_ORDER: &str = "alloc orders";
const NEXT_TICKET: &str = "alloc tickets --key acme";
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// What the refusal of a store with keys must offer. The test of each release on a durable node
/// covers the commit log.
const WAYS_OUT: [&str; 3] = ["--watermark-store", "commitlog_sync: batch", "--allow-unsafe-keys"];

/// Continues with a store on which 0.1.9 has run a plain `lseq init`.
type Case = fn(&mut Host) -> anyhow::Result<()>;

const CASES: [(&str, Case); 6] = [
    ("undeclared", |host| migrate(host, "skip-ahead")),
    ("turned-off", turned_off),
    ("registered", registered),
    ("keys-with-watermark-store", keys_with_watermark_store),
    ("keys-unsafe", |host| keys_with_option(host, "--allow-unsafe-keys", "skip-ahead")),
    ("keys-off", |host| keys_with_option(host, "--protection off", "off")),
];

/// Runs every case, even after a failure, and prints one result line for each.
pub(super) fn run(programs: Programs<'_>, spec: &ClusterSpec) -> anyhow::Result<()> {
    // Concurrent schema changes can conflict, so the keyspaces are created one after another.
    let mut prepared = Vec::new();
    for (name, case) in CASES {
        let home = directory().join("unprotected").join(name);
        let host = Host::new(programs, &new_store(spec), &home)?;
        host.old.run("init --rf 1")?;
        prepared.push((name, case, host));
    }

    // The cases spend most of their time waiting for the node's disk.
    let mut failed = Vec::new();
    thread::scope(|scope| {
        let mut running = Vec::new();
        for (name, case, mut host) in prepared {
            running.push((name, scope.spawn(move || case(&mut host))));
        }
        for (name, thread) in running {
            match thread.join().ok().context("the thread panicked").flatten() {
                Ok(()) => out::result(format_args!("{RELEASE}, {name}: passed")),
                Err(error) => {
                    out::result(format_args!("{RELEASE}, {name}: FAILED: {error:#}"));
                    failed.push(name);
                }
            }
        }
    });
    ensure!(failed.is_empty(), "failed on {}", failed.join(", "));
    Ok(())
}

/// The `off` of 0.1.9 is not a recorded choice, because removing a watermark store also wrote it.
fn turned_off(host: &mut Host) -> anyhow::Result<()> {
    host.old.run("init --protection skip-ahead")?;
    host.old.run("init --protection off")?;
    migrate(host, "skip-ahead")
}

/// A server of 0.1.9 with `--auto-recover` registers its watermark store.
fn registered(host: &mut Host) -> anyhow::Result<()> {
    host.old.run(&format!("init --watermark-store {WATERMARK_STORE}"))?;
    let options = ["--auto-recover", "--watermark-store", WATERMARK_STORE];
    let server = Server::start(&mut host.old.command(), &options, &host.home.join("serve.log"))?;
    wait_for_registration(host)?;
    drop(server);

    host.set_watermark_store(WATERMARK_STORE);
    host.old.expect_protection("off")?;
    migrate(host, "independent")
}

/// Waits until a client without the watermark store is told that it needs one.
fn wait_for_registration(host: &Host) -> anyhow::Result<()> {
    let deadline = Instant::now() + TIMEOUT;
    while !host.old.output("list")?.stderr.contains("requires a watermark store") {
        ensure!(Instant::now() < deadline, "the server did not register the watermark store");
        interrupt::check()?;
        thread::sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Uses a sequence with 0.1.9, and continues it after the command that the refusal suggests.
fn migrate(host: &Host, protection: &str) -> anyhow::Result<()> {
    let order = issue_order(host)?;
    host.new.protect_as_suggested(protection)?;
    host.new.expect_above(NEXT_ORDER, order)
}

fn keys_with_watermark_store(host: &mut Host) -> anyhow::Result<()> {
    let issued = refuse_keys(host)?;
    host.new.run(&format!("init --watermark-store {WATERMARK_STORE}"))?;
    host.set_watermark_store(WATERMARK_STORE);
    continue_keys(host, issued, "independent")
}

fn keys_with_option(host: &Host, option: &str, protection: &str) -> anyhow::Result<()> {
    let issued = refuse_keys(host)?;
    host.new.run(&format!("init {option}"))?;
    continue_keys(host, issued, protection)
}

/// The last numbers that 0.1.9 has issued.
#[derive(Clone, Copy)]
struct Issued {
    order: i64,
    ticket: i64,
}

/// Uses a key with 0.1.9, and checks that the suggested command then refuses to change the store.
fn refuse_keys(host: &Host) -> anyhow::Result<Issued> {
    let Host { old, new, .. } = host;
    let order = issue_order(host)?;
    old.run("create tickets --per-key")?;
    old.expect(NEXT_TICKET, 1)?;

    let Output { status, stderr, .. } = exec::output(&mut new.expect_no_protection()?, TIMEOUT)?;
    ensure!(!status.success(), "`lseq init` accepted a store with keys: {stderr}");
    for way_out in WAYS_OUT {
        ensure!(stderr.contains(way_out), "`lseq init` does not mention `{way_out}`: {stderr}");
    }

    let ticket = 2;
    old.expect(NEXT_TICKET, ticket)?;
    new.expect_no_protection()?;
    Ok(Issued { order, ticket })
}

fn continue_keys(host: &Host, issued: Issued, protection: &str) -> anyhow::Result<()> {
    host.new.expect_protection(protection)?;
    host.new.expect(NEXT_TICKET, issued.ticket + 1)?;
    host.new.expect_above(NEXT_ORDER, issued.order)
}

fn issue_order(host: &Host) -> anyhow::Result<i64> {
    host.old.run("create orders --start 100")?;
    host.old.number(NEXT_ORDER)
}
