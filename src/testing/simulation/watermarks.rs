//! Watermark locations with fault injection.

use tokio::time::Instant;

use super::connection::SimulatedConnection;
use crate::store::{DurableWatermark, StoreFuture, Upkeep, WatermarkStore};
use crate::testing::MemoryStore;
use crate::values::SequenceName;

/// A location whose requests suffer the faults of a client's connection, including its crash.
pub(super) struct SimulatedWatermarks {
    pub(super) connection: SimulatedConnection,
    pub(super) storage: MemoryStore,
    pub(super) upkeep: Upkeep,
}

impl WatermarkStore for SimulatedWatermarks {
    fn watermark_location(&self) -> String {
        self.storage.watermark_location()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        let (storage, scope, name) = (self.storage.clone(), scope.to_owned(), name.clone());
        self.connection.call(deadline, |_| async move {
            storage.read_watermarks(&scope, &name, Instant::now()).await
        })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let (storage, scope, name) = (self.storage.clone(), scope.to_owned(), name.clone());
        self.connection.call(deadline, |_| async move {
            storage.raise_watermark(&scope, &name, watermark, Instant::now()).await
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        let (storage, scope) = (self.storage.clone(), scope.to_owned());
        self.connection.call(deadline, |_| async move {
            storage.list_watermarks(&scope, Instant::now()).await
        })
    }

    fn upkeep(&self) -> Upkeep {
        self.upkeep
    }
}
