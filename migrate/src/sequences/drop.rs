//! Drops sequences concurrently, because each drop may wait many seconds for a cluster's disks.

use lamport_seq::__private::StoreHandleExt as _;
use lamport_seq::recovery::Declaration;
use lamport_seq::{Catalog, Error, SequenceInfo, SequenceName, StopCause, StoreHandle};

use super::Sequences;
use super::concurrent::{run_concurrently, with_names};
use crate::error::Problem;

impl Sequences {
    /// Drops each sequence that is still active, and returns its final state.
    pub(crate) async fn drop_all(
        &self,
        infos: Vec<SequenceInfo>,
    ) -> Vec<Result<SequenceInfo, Problem>> {
        let names: Vec<_> = infos.iter().map(|info| info.name.clone()).collect();
        let call = |catalog: Catalog, info: SequenceInfo| async move {
            if info.retired { Ok(info) } else { catalog.drop(&info.name).await }
        };
        with_names(&names, run_concurrently(self, infos.into_iter(), call).await)
    }

    /// Completes the drops of an interrupted run.
    pub(crate) async fn finish_drops(&self, names: Vec<SequenceName>) -> Vec<Result<(), Problem>> {
        let call = |catalog, name| finish_drop(self.store.clone(), catalog, name);
        with_names(&names, run_concurrently(self, names.clone().into_iter(), call).await)
    }
}

async fn finish_drop(
    store: StoreHandle,
    catalog: Catalog,
    name: SequenceName,
) -> Result<(), Error> {
    match catalog.get(&name).await {
        Err(Error::Stopped(stop)) if stop.cause == StopCause::Retired => {
            catalog.drop(&name).await.map(drop)
        }
        // S33: a repeated drop fails only once the first one is on disk.
        Ok(info) if info.retired && store.declaration() != Declaration::Independent => {
            match catalog.drop(&name).await {
                Err(error) if error.stop().is_none() => Err(error),
                _ => Ok(()),
            }
        }
        Err(error) if error.is_retryable() => Err(error),
        // The next read reports any other error.
        _ => Ok(()),
    }
}
