//! With a watermark store, either database may lose data while every client keeps running.
//!
//! `cargo xtask test data-loss` takes a PostgreSQL and a MySQL application through the same faults of
//! one cluster with default settings.

mod application;
mod databases;

use std::thread;
use std::time::Instant;

use test_support::cluster;

use self::application::Application;
use super::nodes::{Disks, all_nodes, node_dir, restart};
use crate::env::StopOnDrop;
use crate::migrate::watermark_store::Durable;

type Both = [Application; 2];

#[test]
#[ignore = "data-loss: needs three Cassandra nodes with default settings, PostgreSQL and MySQL"]
fn three_nodes_files_either_database_may_lose_data() {
    let both = &[Durable::postgres(), Durable::mysql()].map(Application::new);
    let started = Instant::now();
    let survive = |name: &str, fault: fn(&Both)| {
        fault(both);
        println!("{:.0?}: {name} is over", started.elapsed());
        each(both, |application| {
            application.deployment.wait_for_ids();
            application.wait_for_idle_rows();
            application.use_idle();
        });
    };
    thread::scope(|scope| {
        let _done = both.each_ref().map(|it| StopOnDrop(&it.deployment.is_done));
        for application in both {
            application.start_load(scope);
        }
        survive("the start", |_| ());
        survive("a power loss", |both| lose_disk_writes(both, Application::advance));
        survive("a restore under running nodes", restore_snapshot);
        survive("TRUNCATE", truncate);
        survive("a restore of each database", |both| lose_disk_writes(both, restore_sql));
        survive("the replacement of a node", |_| join(&["replace", "2"], 2));
        survive("the addition of a node", |_| join(&["add"], 4));
    });
    each(both, |application| println!("{}", application.new_host().ok(&["doctor"])));
}

/// Runs `work` for both applications at the same time.
fn each(both: &Both, work: impl Fn(&Application) + Sync) {
    thread::scope(|scope| {
        scope.spawn(|| work(&both[0]));
        work(&both[1]);
    });
}

fn witnesses(both: &Both) -> [i64; 2] {
    both.each_ref().map(Application::witness)
}

/// Restarts all nodes from the files that they had before `work`.
fn lose_disk_writes(both: &Both, work: fn(&Application)) {
    let disks = Disks::copy(&all_nodes());
    each(both, work);
    let before = witnesses(both);
    restart(disks.cut_power());
    for (after, before) in witnesses(both).into_iter().zip(before) {
        assert!(after < before, "the cluster has lost nothing");
    }
}

fn restore_snapshot(both: &Both) {
    let saved = witnesses(both);
    databases::snapshot(both);
    each(both, Application::advance);
    truncate(both);
    each(both, Application::import_snapshot);
    assert_eq!(witnesses(both), saved);
}

fn truncate(both: &Both) {
    each(both, Application::truncate);
    assert_eq!(witnesses(both), [0, 0]);
}

fn restore_sql(application: &Application) {
    application.back_up_sql();
    application.advance();
    application.restore_sql();
    application.deployment.wait_for_ids();
    application.wait_for_refill();
}

/// Changes the topology, and asserts that `node` has streamed its data from the others.
fn join(command: &[&str], node: usize) {
    assert!(cluster().args(command).status().unwrap().success());
    let log = std::fs::read_to_string(node_dir(node).join("server.log")).unwrap();
    assert!(log.contains("Bootstrap completed"), "node {node} has not bootstrapped");
}
