//! Checks that a fault does not stop a sequence whose data it has left intact.

use crate::env::TestEnv;

/// A sequence that a fault test creates at its start, and does not use during the faults.
pub(crate) const UNDAMAGED: &str = "undamaged";

/// Asserts that [`UNDAMAGED`] issues an ID on `host`.
#[track_caller]
pub(crate) fn assert_undamaged_continues(host: &TestEnv) {
    // The timeout allows for nodes that have only just restarted. A stop fails at once.
    let output = host.output(&["alloc", UNDAMAGED, "--timeout=2m"]);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "an undamaged sequence issues no ID: {errors}");
}
