//! Warns if this build cannot read all watermarks of keys.
//!
//! A build with the `sqlite` feature, such as `lseq`, keeps those in a database inside the host's
//! watermark directory. That database can appear at any time, so the warning does not wait for it.

use std::sync::Once;

use crate::evidence::WatermarkKind;
use crate::handle::StoreHandle;

/// Warns once in each process if the lack of `sqlite` can hide lost writes from `store`.
pub(super) fn warn_without_sqlite(store: &StoreHandle) {
    static WARNED: Once = Once::new();

    if !cfg!(feature = "sqlite") && relies_on_the_host(store) {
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
fn relies_on_the_host(store: &StoreHandle) -> bool {
    let origins = store.watermark_origins();
    let has = |kind| origins.iter().any(|origin| origin.kind == kind);
    has(WatermarkKind::Host) && !has(WatermarkKind::Independent)
}

#[cfg(all(test, feature = "testing"))]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::evidence::WatermarkOptions;
    use crate::store::WatermarkDirectory;
    use crate::store::memory::MemoryStore;

    #[tokio::test]
    async fn only_a_host_without_a_watermark_store_needs_sqlite() {
        let store = StoreHandle::new(MemoryStore::new());
        let directory = |path| Arc::new(WatermarkDirectory::new(path));
        let host = WatermarkOptions::default().host(directory("host"));
        let both = host.clone().independent(directory("other"));

        assert!(!relies_on_the_host(&store));
        assert!(relies_on_the_host(&store.with_watermarks(host)));
        assert!(!relies_on_the_host(&store.with_watermarks(both)));
    }
}
