//! Measures the volumes of the watermark directories.

use std::io;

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
        let space = match timeout(options.timeout, spawn_blocking(move || volume.space())).await {
            Ok(Ok(space)) => space,
            Ok(Err(_)) | Err(_) => Err(io::ErrorKind::TimedOut.into()),
        };
        let context = format!("cannot measure the volume of {}", origin.location);
        measured.push((origin, space.map_err(|error| Unreadable::because(&context, &error))));
    }
    measured
}
