//! The volumes that hold a store handle's watermark directories, for the server and `lseq doctor`.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use tokio::time::Instant;

use super::StoreHandle;
use crate::evidence::WatermarkOrigin;
use crate::store::StoreError;

/// The volume of one watermark directory.
#[derive(Clone, Debug)]
pub struct Volume {
    /// The watermark directory.
    pub origin: WatermarkOrigin,
    /// The subdirectory for the store's scope.
    path: PathBuf,
}

/// The size of a volume, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// What an unprivileged user can still write.
    pub free: u64,
    /// The whole volume.
    pub total: u64,
}

impl Volume {
    /// Returns the volume of each watermark directory of `store`. Reads the store's scope if there
    /// is one, but does not access the directories.
    pub async fn all(store: &StoreHandle, deadline: Instant) -> Result<Vec<Self>, StoreError> {
        let directories = store.locations().directories(deadline).await?;
        Ok(directories.into_iter().map(|(origin, path)| Self { origin, path }).collect())
    }

    /// Returns the directory in which a reservation would create its first file or directory.
    /// Blocks the thread.
    pub fn existing_directory(&self) -> &Path {
        let is_missing =
            |path: &&Path| path.symlink_metadata().is_err_and(|e| e.kind() == ErrorKind::NotFound);
        self.path.ancestors().find(|path| !is_missing(path)).unwrap_or(&self.path)
    }

    /// Measures the volume. Blocks the thread.
    pub fn space(&self) -> io::Result<Space> {
        #[cfg(not(unix))]
        return Err(ErrorKind::Unsupported.into());
        #[cfg(unix)]
        {
            let found = rustix::fs::statvfs(self.existing_directory())?;
            let bytes = |blocks: u64| blocks.saturating_mul(found.f_frsize);
            Ok(Space { free: bytes(found.f_bavail), total: bytes(found.f_blocks) })
        }
    }
}
