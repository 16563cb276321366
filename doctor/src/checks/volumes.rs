//! Checks that the watermark directories have room to grow.
//!
//! A client that cannot write a required directory fails to allocate.

use lamport_seq::__private::Space;

use super::{CheckResult, applicable};
use crate::facts::Facts;
use crate::finding::{Draft, Fix};

const MIB: u64 = 1 << 20;
/// Room for millions of keys. A large disk that has this much free is not nearly full.
const AMPLE_BYTES: u64 = 1024 * MIB;

/// Reports volumes that hold watermarks and are nearly full.
///
/// A volume is nearly full if less than a fifth of it and less than `AMPLE_BYTES` are free. The
/// alert in `packaging/prometheus/alerts.yml` uses the same thresholds.
pub(super) fn watermark_space(facts: &Facts) -> CheckResult {
    // Skip the check if there are no such volumes.
    applicable(facts.volumes.first())?;

    let found = facts.volumes.iter().filter_map(|(origin, space)| {
        let Space { free, total } = match space {
            Ok(space) => *space,
            Err(cause) => return Some(Draft::unreadable(cause)),
        };
        let is_nearly_full = free < AMPLE_BYTES.min(total / 5);
        if !is_nearly_full {
            return None;
        }

        let effect =
            if origin.is_required { "allocation fails" } else { "clients may miss lost writes" };
        let problem = format!(
            "the volume of {} has {} of {} MiB free; when it is full, {effect}",
            origin.location,
            free / MIB,
            total / MIB
        );
        let fix =
            Fix::manual("enlarge the volume, or free space on it without deleting watermarks");
        Some(Draft::new(problem, fix).advice_if(!origin.is_required))
    });
    Ok(found.collect())
}
