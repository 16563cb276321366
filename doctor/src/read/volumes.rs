//! Measures the volumes of the watermark directories, and tests whether they can be written.

use std::io::{self, ErrorKind};

use lamport_seq::__private::concurrent::spawn_blocking;
use lamport_seq::__private::{Space, Volume};
use lamport_seq::StoreHandle;
use lamport_seq::store::WatermarkOrigin;
use tokio::time::timeout;

use super::Options;
use crate::facts::{ReadResult, Unreadable};

pub(super) async fn read(
    store: &StoreHandle,
    options: Options,
) -> Vec<(WatermarkOrigin, ReadResult<Space>)> {
    let mut measured = Vec::new();
    // If the store's scope cannot be read, neither can its watermarks, which is reported already.
    for volume in Volume::all(store, options.deadline()).await.unwrap_or_default() {
        let origin = volume.origin.clone();
        let space = blocking(options, move || volume.space()).await;
        let context = format!("cannot measure the volume of {}", origin.location);
        measured.push((origin, space.map_err(|error| Unreadable::because(&context, &error))));
    }
    measured
}

/// Returns why this user may not write a directory that clients require, if there is such a one.
pub(super) async fn unwritable(store: &StoreHandle, options: Options) -> Option<Unreadable> {
    let volumes = Volume::all(store, options.deadline()).await.unwrap_or_default();
    for volume in volumes.into_iter().filter(|volume| volume.origin.is_required) {
        let context =
            format!("this user cannot write the watermark directory {}", volume.origin.location);
        // The file has no name, so nothing is left behind.
        let create = move || tempfile::tempfile_in(volume.existing_directory());

        // Other checks report a directory that is full or cannot be read.
        if let Err(error) = blocking(options, create).await
            && matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem)
        {
            return Some(Unreadable::new(format!("{context}: {}", error.kind())));
        }
    }
    None
}

/// Accesses a volume, which may hang, within the timeout.
async fn blocking<T: Send + 'static>(
    options: Options,
    access: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    match timeout(options.timeout, spawn_blocking(access)).await {
        Ok(Ok(result)) => result,
        Ok(Err(_)) | Err(_) => Err(ErrorKind::TimedOut.into()),
    }
}
