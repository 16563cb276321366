//! Watches the volumes of the server's watermark directories.
//!
//! The checks do not depend on requests, because a load balancer sends none to an unready server.

use std::io::{self, ErrorKind, Write as _};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::concurrent::spawn_blocking;
use lamport_seq::__private::{Space, Volume, lock};
use lamport_seq::StoreHandle;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, timeout};

const INTERVAL: Duration = Duration::from_secs(1);
/// How long a check may take before its volume counts as failed.
const TIMEOUT: Duration = Duration::from_secs(10);
/// More than one reservation writes, so that a check fails no later than a reservation does.
const PROBE_BYTES: usize = 64 * 1024;

/// The watermark directories of a server, and the results of their latest checks.
#[derive(Default)]
pub(crate) struct Volumes(OnceCell<Vec<Arc<Watched>>>);

struct Watched {
    volume: Volume,
    space: Mutex<Option<Space>>,
    failure: Mutex<Option<ErrorKind>>,
}

impl Volumes {
    /// Checks the volumes until the future is dropped. Calls `checked` after each round.
    pub(crate) async fn watch(&self, store: &StoreHandle, checked: impl Fn()) {
        let all = self.0.get_or_init(|| Self::find(store)).await;
        loop {
            for watched in all {
                watched.check().await;
            }
            checked();
            sleep(INTERVAL).await;
        }
    }

    async fn find(store: &StoreHandle) -> Vec<Arc<Watched>> {
        let new = |volume| Watched { volume, space: Mutex::default(), failure: Mutex::default() };
        loop {
            match Volume::all(store, Instant::now() + TIMEOUT).await {
                Ok(volumes) => return volumes.into_iter().map(new).map(Arc::new).collect(),
                Err(error) => tracing::warn!(%error, "not ready until the store can be used"),
            }
            sleep(INTERVAL).await;
        }
    }

    fn all(&self) -> impl Iterator<Item = &Arc<Watched>> {
        self.0.get().into_iter().flatten()
    }

    /// Returns why a directory that reservations require cannot be written, if there is one.
    pub(crate) fn failure(&self) -> Option<ErrorKind> {
        let mut required = self.all().filter(|watched| watched.volume.origin.is_required);
        required.find_map(|watched| *lock(&watched.failure))
    }

    /// Returns the path and the space of each directory that could be measured.
    pub(crate) fn space(&self) -> Vec<(&str, Space)> {
        self.all()
            .filter_map(|watched| {
                Some((&*watched.volume.origin.location, (*lock(&watched.space))?))
            })
            .collect()
    }
}

impl Watched {
    async fn check(self: &Arc<Self>) {
        let this = self.clone();
        let check = spawn_blocking(move || {
            *lock(&this.space) = this.volume.space().ok();
            let result = if this.volume.origin.is_required { probe(&this.volume) } else { Ok(()) };
            this.remember(result);
        });

        let mut check = pin!(check.output());
        if timeout(TIMEOUT, &mut check).await.is_err() {
            self.remember(Err(ErrorKind::TimedOut.into()));
            // Another check would only block another thread.
            check.await;
        }
    }

    /// Stores the result of a check, and logs it if it has changed.
    fn remember(&self, result: io::Result<()>) {
        let failure = result.as_ref().err().map(io::Error::kind);
        let has_changed = std::mem::replace(&mut *lock(&self.failure), failure) != failure;
        if !has_changed || !self.volume.origin.is_required {
            return;
        }
        let directory = &*self.volume.origin.location;
        match result {
            Ok(()) => tracing::info!(directory, "the watermark directory can be written again"),
            Err(error) => tracing::warn!(
                directory,
                %error,
                hint = "check that its volume is mounted, is writable and has free space",
                "not ready until the watermark directory can be written"
            ),
        }
    }
}

/// Writes a file that has no name, so that nothing is left behind.
fn probe(volume: &Volume) -> io::Result<()> {
    let mut file = tempfile::tempfile_in(volume.existing_directory())?;
    file.write_all(&[1])?;
    file.sync_data()?;
    // This is not synced, so it claims space without being written to the disk.
    file.write_all(&vec![1; PROBE_BYTES])
}
