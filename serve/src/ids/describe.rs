//! Answers the deployment checks of applications, also during an outage.

use std::time::Duration;

use lamport_seq::{Key, SequenceInfo};

use super::{AllocError, ErrorKind, Ids};

/// The state of a sequence or key.
pub(crate) struct Description {
    pub(crate) info: SequenceInfo,
    /// Whether a database is down, so that IDs beyond this position may have been reserved.
    pub(crate) is_stale: bool,
}

impl Ids {
    /// Like [`lookup`](Self::lookup), but falls back on the last known state of an open sequence.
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
        let is_open = self.state(name).is_some();
        let wait = if is_open { Duration::ZERO } else { self.wait };
        match self.store.unless_down(wait, lookup).await {
            Ok(info) => {
                // An application is about to use the sequence.
                if !is_open && key.is_none() && !info.retired && self.keeps_reserves() {
                    drop(self.preload(&info.name).await);
                }
                Ok(Description { info, is_stale: false })
            }
            Err(error) if is_open && error.kind() == ErrorKind::Unavailable => {
                let info = self.last_known(name, key).await.ok_or(error)?;
                Ok(Description { info, is_stale: true })
            }
            Err(error) => Err(error),
        }
    }

    async fn last_known(&self, name: &str, key: Option<&str>) -> Option<SequenceInfo> {
        let (name, key) = (name.parse().ok()?, key.map(Key::new).transpose().ok()?);
        self.catalog().last_known(&name, key.as_ref()).await
    }
}
