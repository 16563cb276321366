//! Answers the deployment checks of applications, also during an outage.

use std::time::Duration;

use lamport_seq::__private::{StoreHandleExt as _, admin, boxed};
use lamport_seq::{Key, SequenceInfo};

use super::{AllocError, ErrorKind, Ids};

/// The state of a sequence or key.
pub(crate) struct Description {
    pub(crate) info: SequenceInfo,
    /// Whether a database is down, so that IDs beyond this position may have been reserved.
    pub(crate) is_stale: bool,
}

impl Ids {
    /// Like [`lookup`](Self::lookup), but falls back on the last known state during an outage.
    #[boxed]
    pub(crate) async fn describe(
        &self,
        name: &str,
        key: Option<&str>,
    ) -> Result<Description, AllocError> {
        let lookup = Box::pin(async {
            match key {
                Some(key) => self.lookup_key(name, key).await,
                None => self.lookup(name).await,
            }
        });

        // With a state to fall back on, there is no need to wait for the end of an outage.
        let is_known = self.is_known(name);
        let wait = if is_known { Duration::ZERO } else { self.wait };
        match self.store.unless_down(wait, lookup).await {
            Ok(info) => Ok(Description { info, is_stale: false }),
            Err(error) if is_known && error.kind() == ErrorKind::Unavailable => {
                let info = self.last_known(name, key).await.ok_or(error)?;
                Ok(Description { info, is_stale: true })
            }
            Err(error) => Err(error),
        }
    }

    async fn last_known(&self, name: &str, key: Option<&str>) -> Option<SequenceInfo> {
        let name = name.parse().ok()?;
        let key = key.map(Key::new).transpose().ok()?;
        admin::last_known(&self.catalog(), &name, key.as_ref()).await
    }
}
