//! Resolves the argument of `nextval` to a sequence or a block view.

use lamport_seq::{IdRange, Sequence};

use crate::ids::{AllocError, Ids};
use crate::options::{Answers, View};

/// A sequence, optionally accessed through a block view.
#[derive(Clone)]
pub(crate) struct IdSource {
    sequence: Sequence,
    view: Option<View>,
}

impl IdSource {
    /// Opens the block view `name`, or else the sequence.
    pub(crate) async fn open(ids: &Ids, name: &str) -> Result<Self, AllocError> {
        let view = ids.view(name).await?.cloned();
        let name = view.as_ref().map_or(name, |view| view.sequence.as_str());
        Ok(Self { sequence: ids.sequence(name).await?, view })
    }

    /// Returns whether the sequence was recovered after this source stopped.
    pub(crate) fn can_reopen(&self) -> bool {
        self.sequence.can_reopen()
    }

    /// Returns the last issued ID, or the high-water mark if this server has issued none.
    pub(crate) fn position(&self) -> i64 {
        self.sequence.timestamp().value
    }

    /// Returns the result of one `nextval` call.
    pub(crate) async fn next(&self, ids: &Ids) -> Result<i64, AllocError> {
        let Some(view) = &self.view else { return ids.next(&self.sequence).await };
        let range = ids.range(&self.sequence, view.ids_per_call()).await?;
        Ok(match view.answers {
            Answers::First => range.first(),
            Answers::Last => range.last(),
            // The middle ID has a full block on either side, counting itself.
            Answers::Either => range.split(view.block).0.last(),
        })
    }

    /// Returns the results of `count` calls. A view's blocks are allocated one at a time.
    pub(crate) async fn many(&self, ids: &Ids, count: u64) -> Result<Vec<IdRange>, AllocError> {
        let Some(view) = &self.view else { return ids.many(&self.sequence, count).await };
        ids.check(view.ids_per_call().saturating_mul(count))?;
        let mut answers = Vec::new();
        for _ in 0..count {
            let id = self.next(ids).await?;
            answers.extend(IdRange::new(id, id, 1));
        }
        Ok(answers)
    }
}
