//! The clock that timestamps events, and its identity.

use std::borrow::Cow;
use std::path::Path;

use uuid::Uuid;

use super::event::{FORMAT, Process};
use crate::runtime::clock::monotonic;

impl Process<'static> {
    /// Describes the current process.
    ///
    /// If the boot ID or time namespace is unavailable, as on systems other than Linux, the random
    /// run ID replaces it. The run's times are then not compared with those of other processes.
    pub fn current(client: impl Into<Cow<'static, str>>) -> Self {
        let run = random();
        let boot_id = boot_id().unwrap_or_else(|| run.to_string());
        let time_namespace = time_namespace().unwrap_or_else(|| run.to_string());
        Self {
            format: FORMAT,
            client: client.into(),
            run,
            boot_id: boot_id.into(),
            time_namespace: time_namespace.into(),
        }
    }
}

/// A source of monotonic time in nanoseconds.
pub(super) type Clock = Box<dyn Fn() -> u64 + Send + Sync>;

/// Reads the host clock, shared by all processes with the same boot ID and time namespace.
pub(super) fn host_time() -> u64 {
    // `Instant` reads the same clock but does not expose the value.
    u64::try_from(monotonic().as_nanos()).unwrap_or(u64::MAX)
}

fn boot_id() -> Option<String> {
    let id = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    let id = id.trim();
    (!id.is_empty()).then(|| id.to_owned())
}

/// Returns the time namespace, or `none` if the kernel does not support time namespaces.
fn time_namespace() -> Option<String> {
    match std::fs::read_link("/proc/self/ns/time") {
        Ok(namespace) => Some(namespace.to_string_lossy().into_owned()),
        Err(_) if Path::new("/proc/self/ns/mnt").is_symlink() => {
            let is_unsupported = !Path::new("/proc/self/ns/time").is_symlink();
            is_unsupported.then(|| "none".to_owned())
        }
        Err(_) => None,
    }
}

/// Generates a run ID. The nil fallback only makes runs indistinguishable from each other.
fn random() -> Uuid {
    let mut bytes = [0; 16];
    let drawn = getrandom::fill(&mut bytes);
    drawn.map_or_else(|_| Uuid::nil(), |()| uuid::Builder::from_custom_bytes(bytes).into_uuid())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_on_one_host_share_a_clock_but_not_a_run_id() {
        let (one, other) = (Process::current("a"), Process::current("b"));
        assert_ne!(one.run, other.run);
        if cfg!(target_os = "linux") && Path::new("/proc/sys/kernel/random/boot_id").exists() {
            assert_eq!(one.boot_id, other.boot_id);
            assert_eq!(one.time_namespace, other.time_namespace);
        }
    }

    #[test]
    fn host_clock_is_monotonic() {
        let mut last = host_time();
        for _ in 0..10_000 {
            let now = host_time();
            assert!(now >= last);
            last = now;
        }
    }
}
