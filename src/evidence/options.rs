//! Selects the watermark locations outside a sequence's own store.

use std::sync::Arc;

use super::Declaration;
use super::location::Location;
use super::report::WatermarkKind;
use super::sections::Copies;
use crate::store::{Store, WatermarkStore};

/// Additional watermark locations, for
/// [`StoreHandle::with_watermarks`](crate::StoreHandle::with_watermarks).
///
/// A store's own watermarks are lost together with its rows in a crash or a full restore.
/// Watermarks elsewhere survive, so clients refuse to reissue the lost IDs.
///
/// A [`Client`](crate::Client) takes these locations from its [settings](crate::ClientBuilder).
///
/// # Examples
///
/// ```no_run
/// use std::sync::Arc;
/// use lamport_seq::store::{Store, WatermarkDirectory, WatermarkOptions};
/// use lamport_seq::{Client, StoreHandle};
///
/// # async fn example(store: impl Store) -> Result<(), lamport_seq::Error> {
/// let directory = Arc::new(WatermarkDirectory::new("/var/lib/shop/watermarks"));
/// let options = WatermarkOptions::default().host(directory);
/// let client = Client::from_handle(StoreHandle::new(store).with_watermarks(options)).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct WatermarkOptions {
    pub(super) locations: Vec<Arc<Location>>,
    pub(super) scope: Option<String>,
    pub(super) assumed: Option<Declaration>,
    copies: Copies,
}

impl WatermarkOptions {
    /// Adds a location on this host. Reservations fail while it cannot be read or written.
    pub fn host(self, location: Arc<dyn WatermarkStore>) -> Self {
        self.with(Location::required(WatermarkKind::Host, location))
    }

    /// Like [`host`](Self::host), but a permanent failure, such as a read-only file system, is
    /// logged once and reservations continue unprotected.
    pub fn optional_host(self, location: Arc<dyn WatermarkStore>) -> Self {
        self.with(Location::optional(WatermarkKind::Host, location))
    }

    /// Adds a watermark store. Reservations fail while it cannot be read or written.
    pub fn independent(self, location: Arc<dyn WatermarkStore>) -> Self {
        self.with(Location::required(WatermarkKind::Independent, location))
    }

    /// Overrides the store's [scope](crate::store::StoreIdentity::scope) in these locations. An
    /// empty name selects the default.
    ///
    /// Use it to separate a clone of the nodes' disks, or to find the watermarks of a store
    /// that was restored under another name.
    pub fn scope(mut self, scope: impl Into<String>) -> Self {
        self.scope = Some(scope.into()).filter(|scope| !scope.is_empty());
        self
    }

    /// Makes the locations on this host optional.
    pub(crate) fn with_optional_hosts(self) -> Self {
        self.map_hosts(Location::to_optional)
    }

    /// Also reads the host's evidence from clusters that look like copies of the store (S41).
    pub(crate) fn with_copies(self) -> Self {
        Self { copies: Copies::Read, ..self }
    }

    /// Separates the host's evidence for the cluster of `store` from that of its copies (S41).
    pub(super) fn with_sections(self, store: &Arc<dyn Store>) -> Self {
        let copies = self.copies;
        self.map_hosts(|host| host.with_sections(store, copies))
    }

    fn map_hosts(mut self, map: impl Fn(&Location) -> Location) -> Self {
        for location in &mut self.locations {
            if location.origin.kind == WatermarkKind::Host {
                *location = Arc::new(map(location));
            }
        }
        self
    }

    /// Replaces the store's declaration, for the operator who is changing it (S34).
    pub(crate) fn assume(self, declaration: Declaration) -> Self {
        Self { assumed: Some(declaration), ..self }
    }

    pub(crate) fn replace_independent(mut self, location: Option<Arc<dyn WatermarkStore>>) -> Self {
        self.locations.retain(|location| location.origin.kind != WatermarkKind::Independent);
        match location {
            Some(location) => self.independent(location),
            None => self,
        }
    }

    fn with(mut self, location: Location) -> Self {
        self.locations.push(Arc::new(location));
        self
    }
}
