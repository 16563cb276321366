//! Turns termination signals into errors, so that destructors stop the servers that were started.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use anyhow::{Context as _, bail};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};

static FLAG: OnceLock<Arc<AtomicBool>> = OnceLock::new();
static CLEANERS: AtomicUsize = AtomicUsize::new(0);

/// Installs the signal handlers. After a signal, [`check`] fails.
pub(crate) fn install() -> anyhow::Result<()> {
    let mut result = Ok(());
    FLAG.get_or_init(|| {
        let flag = Arc::default();
        result = [SIGINT, SIGTERM, SIGHUP].into_iter().try_for_each(|signal| {
            signal_hook::flag::register(signal, Arc::clone(&flag)).map(drop)
        });
        flag
    });
    result.context("cannot install a signal handler")
}

/// Returns whether a signal has been received.
pub(crate) fn requested() -> bool {
    FLAG.get().is_some_and(|flag| flag.load(Ordering::Relaxed))
}

/// Fails if a signal has been received, except during cleanup. Call this in every wait loop.
pub(crate) fn check() -> anyhow::Result<()> {
    if requested() && CLEANERS.load(Ordering::Relaxed) == 0 {
        bail!("interrupted");
    }
    Ok(())
}

/// A guard that keeps signals from interrupting cleanup.
pub(crate) struct CleanupGuard(());

impl CleanupGuard {
    pub(crate) fn start() -> Self {
        CLEANERS.fetch_add(1, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for CleanupGuard {
    fn drop(&mut self) {
        CLEANERS.fetch_sub(1, Ordering::Relaxed);
    }
}
