//! A file lock that serializes starting and stopping servers.

use std::fs::{File, TryLockError};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};

use crate::{interrupt, out};

/// Longer than any `cluster up` takes.
const TIMEOUT: Duration = Duration::from_secs(600);

/// Released on drop, or by the operating system when the process exits.
pub(crate) struct Lock {
    _file: File,
}

impl Lock {
    pub(crate) fn take(dir: &Path) -> anyhow::Result<Self> {
        let path = dir.join("lock");
        std::fs::create_dir_all(dir)?;
        let file =
            File::create(&path).with_context(|| format!("cannot create {}", path.display()))?;

        let deadline = Instant::now() + TIMEOUT;
        let mut announced = false;
        loop {
            match file.try_lock() {
                Ok(()) => return Ok(Self { _file: file }),
                Err(TryLockError::WouldBlock) => {}
                Err(TryLockError::Error(error)) => {
                    return Err(error).with_context(|| format!("cannot lock {}", path.display()));
                }
            }

            if !announced {
                out::note(format_args!(
                    "waiting for another `cargo xtask` to start or stop servers"
                ));
                announced = true;
            }

            interrupt::check()?;
            if Instant::now() >= deadline {
                bail!(
                    "another `cargo xtask` has held {} for {} s",
                    path.display(),
                    TIMEOUT.as_secs()
                );
            }
            sleep(Duration::from_millis(200));
        }
    }
}
