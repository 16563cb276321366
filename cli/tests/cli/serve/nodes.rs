//! Faults of local Cassandra nodes that need their processes or files.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::thread;

use rustix::process::Signal;
use test_support::{Fault, contact_points, nodetool};

use crate::env::signal;

pub(super) fn node_dir(node: usize) -> PathBuf {
    format!("{}/../target/cassandra/n{node}", env!("CARGO_MANIFEST_DIR")).into()
}

pub(super) fn node_count() -> usize {
    contact_points().split(',').count()
}

pub(super) fn all_nodes() -> Vec<usize> {
    (1..=node_count()).collect()
}

/// Returns the number in an environment variable, or `default`.
pub(super) fn setting(name: &str, default: usize) -> usize {
    std::env::var(name).map_or(default, |text| text.parse().unwrap())
}

/// Signals several nodes at almost the same instant.
pub(super) fn signal_nodes(nodes: &[usize], number: Signal) {
    for node in nodes {
        let record = fs::read_to_string(node_dir(*node).join("pid")).unwrap();
        signal(record.split(' ').next().unwrap().parse().unwrap(), number);
    }
}

/// Stops a node as an operator would, so that it syncs its writes and tells the others.
pub(super) fn stop_cleanly(node: usize) -> Fault {
    nodetool(&node.to_string(), ["drain"]);
    Fault::kill(node)
}

/// Restarts killed nodes together, and waits until they are ready.
pub(super) fn restart(faults: Vec<Fault>) {
    thread::scope(|scope| {
        for fault in faults {
            scope.spawn(move || drop(fault));
        }
    });
}

/// A copy of the files of some nodes, which stands for what has reached their disks.
pub(super) struct Disks {
    nodes: Vec<usize>,
    copies: tempfile::TempDir,
}

impl Disks {
    pub(super) fn copy(nodes: &[usize]) -> Self {
        let copies = tempfile::tempdir_in(node_dir(1).parent().unwrap()).unwrap();
        signal_nodes(nodes, Signal::STOP);
        let is_copied = nodes.iter().all(|node| {
            let (from, to) = (node_dir(*node).join("data"), copies.path().join(node.to_string()));
            let mut copy = Command::new("cp");
            copy.args(["-a", "--sparse=always"]).args([from, to]).status().unwrap().success()
        });
        signal_nodes(nodes, Signal::CONT);
        assert!(is_copied);
        Self { nodes: nodes.to_vec(), copies }
    }

    /// Kills the nodes, and sets their files back to the copy.
    pub(super) fn cut_power(self) -> Vec<Fault> {
        signal_nodes(&self.nodes, Signal::STOP);
        let faults = self.nodes.iter().copied().map(Fault::kill).collect();
        for node in self.nodes {
            let data = node_dir(node).join("data");
            fs::remove_dir_all(&data).unwrap();
            fs::rename(self.copies.path().join(node.to_string()), data).unwrap();
        }
        faults
    }
}
