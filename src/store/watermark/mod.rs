//! The storage of durable watermarks: their trait, their stored form, and the host directory.

mod claim;
mod directory;
pub(crate) mod key_scope;
mod log;
mod value;

use tokio::time::Instant;
use uuid::Uuid;

pub use self::claim::{Claim, Claimed, Claims};
pub use self::directory::WatermarkDirectory;
#[cfg(fuzzing)]
pub use self::log::check_compaction;
pub(crate) use self::log::crc;
pub use self::value::DurableWatermark;
use super::StoreFuture;
use crate::values::SequenceName;

/// The scope under which a store keeps the watermarks of its own sequences.
pub(crate) const OWN_SCOPE: &str = "";

/// A location that keeps durable watermarks.
///
/// A location can serve several stores, each under its own scope. Every call must complete by its
/// deadline or shortly after.
pub trait WatermarkStore: Send + Sync {
    /// Returns a path, or a URL without credentials, for use in messages.
    fn watermark_location(&self) -> String;

    /// Reads a sequence's watermarks. The result must reflect every completed raise.
    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>>;

    /// Stores `watermark` durably, as defined by [`DurableWatermark::merge_into`]. Concurrent,
    /// repeated and delayed calls must never move a watermark backward.
    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()>;

    /// Lists the sequences that have a watermark in `scope`, in any order.
    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>>;

    /// Returns the next watermarks of a scope that holds keys, or nothing at its end. `after` is
    /// the last name of the previous page, and the order is the location's own.
    ///
    /// The default reads the whole scope at once. Override it if a scope can have many keys.
    fn scan_watermarks<'a>(
        &'a self,
        scope: &'a str,
        after: Option<&'a SequenceName>,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            if after.is_some() {
                return Ok(Vec::new());
            }
            let names = self.list_watermarks(scope, deadline).await?;
            self.read_many_watermarks(scope, &Vec::from_iter(&names), deadline).await
        })
    }

    /// Reads the watermarks of several names. The default sends one request for each.
    fn read_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        names: &'a [&'a SequenceName],
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            let mut page = Vec::new();
            for &name in names {
                let watermarks = self.read_watermarks(scope, name, deadline).await?;
                page.extend(watermarks.into_iter().map(|found| (name.clone(), found)));
            }
            Ok(page)
        })
    }

    /// Raises the watermarks of distinct names. After an error, some may have been raised. The
    /// default sends one request for each.
    fn raise_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        watermarks: &'a [(&'a SequenceName, DurableWatermark)],
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            for &(name, watermark) in watermarks {
                self.raise_watermark(scope, name, watermark, deadline).await?;
            }
            Ok(())
        })
    }

    /// Returns how many names this location can read or raise with one request.
    fn batch_size(&self) -> usize {
        1
    }

    /// Returns the few keys of `scope` that were raised most recently. A restore that lost any of
    /// the reservations recorded here lost these. The default is none.
    fn recent_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        let _ = (scope, deadline);
        Box::pin(std::future::ready(Ok(Vec::new())))
    }

    /// Returns `false` if this location has not been created, so that its lack of watermarks proves
    /// nothing. The default is `true`.
    fn exists(&self, deadline: Instant) -> StoreFuture<'_, bool> {
        let _ = deadline;
        Box::pin(std::future::ready(Ok(true)))
    }

    /// Returns how reservations maintain this location when it is the sequence's own store. Host
    /// and independent locations are always [`Upkeep::Immediate`].
    fn upkeep(&self) -> Upkeep {
        Upkeep::Immediate
    }

    /// Returns this location if it has a conditional write.
    fn claims(&self) -> Option<&dyn Claims> {
        None
    }

    /// Returns everything in the URL that selects the server and the table, in a normal form,
    /// unless the [location](Self::watermark_location) already identifies them. Stores record its
    /// checksum.
    fn watermark_address(&self) -> Option<&str> {
        None
    }

    /// Returns the [locations](Self::watermark_location) of the URL's other usual spellings.
    fn other_spellings(&self) -> &[String] {
        &[]
    }

    /// Fails if the same address can lead other users to another table.
    fn check_only_table(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        let _ = deadline;
        Box::pin(std::future::ready(Ok(())))
    }

    /// Identifies the server that has responded last. A replica or a copy has another number, and
    /// a restart or a restore may change it.
    fn server(&self) -> Option<u64> {
        None
    }

    /// Returns a number that changes whenever this location may have been restored or failed over.
    fn epoch(&self, deadline: Instant) -> StoreFuture<'_, u64> {
        let _ = deadline;
        Box::pin(std::future::ready(Ok(0)))
    }

    /// Returns this location if it is a directory, whose volume can be monitored.
    fn as_directory(&self) -> Option<&WatermarkDirectory> {
        None
    }
}

/// How reservations maintain the watermarks in a sequence's own store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Upkeep {
    /// Every reservation reads and raises the watermark.
    Immediate,
    /// Reservations within 100 ms of each other share one read and one background write.
    Coalesced,
    /// The store raises the watermark itself, in the transaction that moves the row.
    Transactional,
}

/// Identifies the store that a watermark belongs to, regardless of how clients connect to it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoreIdentity {
    /// A name that survives a restore, such as the cluster name and keyspace.
    pub scope: String,
    /// An ID that changes when the store is recreated, or nil if the store has none.
    pub instance: Uuid,
}

impl StoreIdentity {
    /// Creates an identity.
    pub fn new(scope: impl Into<String>, instance: Uuid) -> Self {
        Self { scope: scope.into(), instance }
    }

    pub(crate) fn with_instance(&self, instance: Uuid) -> Self {
        Self::new(&*self.scope, instance)
    }
}
