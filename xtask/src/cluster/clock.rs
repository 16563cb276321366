//! Clock skew for running nodes, using libfaketime.

use std::path::PathBuf;
use std::time::Duration;

use crate::{paths, tools};

/// Returns the file from which libfaketime reads a node's clock offset.
fn clock_file(node: u8) -> PathBuf {
    paths::node_dir(node).join("clock")
}

/// Returns the libfaketime variables for a node whose clock was [set](set()) before it started.
pub(super) fn environment(node: u8) -> anyhow::Result<Vec<(&'static str, String)>> {
    let clock = clock_file(node);
    if !clock.exists() {
        return Ok(Vec::new());
    }
    Ok(vec![
        ("LD_PRELOAD", tools::libfaketime()?.display().to_string()),
        ("FAKETIME_TIMESTAMP_FILE", clock.display().to_string()),
        ("FAKETIME_CACHE_DURATION", "1".to_owned()),
        // Leave the monotonic clock alone: Java uses it for timeouts.
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1".to_owned()),
        // This workaround for old C libraries makes timed waits return immediately, so Java spins.
        ("FAKETIME_FORCE_MONOTONIC_FIX", "0".to_owned()),
        // A node whose clock is ahead would otherwise drop all internode messages as expired,
        // turning clock skew into a partition.
        ("JDK_JAVA_OPTIONS", "-Dcassandra.settings.internode_timeout=false".to_owned()),
    ])
}

/// Sets a node's clock ahead of the host's. Takes effect within two seconds.
pub(crate) fn set(node: u8, ahead: Duration) -> anyhow::Result<()> {
    paths::write_atomically(&clock_file(node), &format!("+{}\n", ahead.as_secs()))
}
