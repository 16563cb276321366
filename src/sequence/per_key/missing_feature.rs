//! Warns if this build cannot read all watermarks of keys.
//!
//! A build with the `sqlite` feature, such as `lseq`, keeps those in a database inside the host's
//! watermark directory. That database can appear at any time, so the warning does not wait for it.

use std::sync::Once;

use crate::evidence::WatermarkKind;
use crate::protocol::handle::StoreHandle;

/// Warns once in each process if the lack of `sqlite` can hide lost writes from `store`.
pub(super) fn warn_without_sqlite(store: &StoreHandle) {
    static WARNED: Once = Once::new();

    let locations: Vec<_> = store.watermark_origins().iter().map(|origin| origin.kind).collect();
    if !cfg!(feature = "sqlite") && relies_on_the_host(&locations) {
        WARNED.call_once(|| {
            tracing::warn!(
                target: "lamport_seq::watermarks",
                hint = "enable the `sqlite` feature of the lamport-seq crate",
                "this build cannot read the watermarks of keys that `lseq` keeps on this host, so \
                 it can miss that a key has lost writes"
            );
        });
    }
}

/// Returns whether the host has the only watermarks outside the store. A watermark store would have
/// those of every host.
fn relies_on_the_host(locations: &[WatermarkKind]) -> bool {
    locations.contains(&WatermarkKind::Host) && !locations.contains(&WatermarkKind::Independent)
}

#[cfg(test)]
mod tests {
    use super::WatermarkKind::{Host, Independent, Store};
    use super::*;

    #[test]
    fn only_a_host_without_a_watermark_store_needs_sqlite() {
        assert!(!relies_on_the_host(&[Store]));
        assert!(relies_on_the_host(&[Store, Host]));
        assert!(!relies_on_the_host(&[Store, Host, Independent]));
    }
}
