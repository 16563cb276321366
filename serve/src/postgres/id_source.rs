//! Resolves the argument of `nextval` to a sequence, a key or a block view.

use lamport_seq::__private::boxed;
use lamport_seq::{IdRange, Sequence};

use super::error::PgError;
use super::name::{Target, renamed};
use super::spellings::Spellings;
use crate::ids::{AllocError, Ids, Meaning, Naming};
use crate::options::{Answers, View};

/// A sequence or key, optionally accessed through a block view.
#[derive(Clone)]
pub(crate) struct IdSource {
    sequence: Sequence,
    view: Option<View>,
}

impl IdSource {
    /// Opens the sequence, key or block view that the arguments of `nextval` or `currval` name.
    #[boxed]
    pub(crate) async fn open(ids: &Ids, target: &Target) -> Result<Self, PgError> {
        // `name` is the name that an error reports as missing.
        let (name, opened) = match target {
            Target::Typed { target, spellings } => {
                return Self::open_typed(ids, target, spellings).await;
            }
            Target::Ordinary(name) => (name, Self::view_or(ids, name, ids.ordinary(name)).await),
            // Unlike an ordinary name, this one may also be a key, written as `sequence:key`.
            Target::Exact(name) => (name, Self::view_or(ids, name, ids.sequence(name)).await),
            Target::Key { sequence, key } => {
                (sequence, ids.key(sequence, key).await.map(Self::direct))
            }
            // A name such as `tickets:Acme` is a key if `tickets` is a per-key sequence. Otherwise
            // it is an identifier, which PostgreSQL folds to lowercase.
            Target::Ambiguous { prefix, key, folded } => {
                match ids.meaning(prefix, key, folded.as_deref().ok()).await {
                    Ok(Meaning::Key) => {
                        (prefix, ids.sequence(&format!("{prefix}:{key}")).await.map(Self::direct))
                    }
                    Ok(Meaning::Ordinary) => {
                        let name = folded.as_ref().map_err(|error| PgError::clone(error))?;
                        (name, Self::view_or(ids, name, ids.ordinary(name)).await)
                    }
                    Err(error) => (prefix, Err(error)),
                }
            }
        };

        // The explanation of an error depends on whether the key was a separate argument.
        let naming = if matches!(target, Target::Key { .. }) {
            Naming::SeparateKey
        } else {
            Naming::OneName
        };
        match opened {
            Ok(source) => Ok(source),
            Err(error) => Err(PgError::from_allocation(name, &ids.explain(error, naming).await)),
        }
    }

    /// Opens a target that has a typed part, such as a UUID, which has several possible spellings.
    ///
    /// A key is advanced past the counters of its other spellings, so that it does not repeat their
    /// IDs.
    async fn open_typed(
        ids: &Ids,
        target: &Target,
        spellings: &Spellings,
    ) -> Result<Self, PgError> {
        let source = Self::open(ids, target).await?;
        // This is the client's own text, and is `None` unless applying the types has changed it.
        let sent = spellings.sent();
        if source.is_view() || !source.is_key() {
            // For a sequence or a view, a changed spelling would select a different counter.
            return match sent {
                Some(sent) => Err(renamed(&sent)),
                None => Ok(source),
            };
        }

        let sent = sent.and_then(|sent| target.key_in(sent));
        let common = || spellings.common().filter_map(|text| target.key_in(text)).collect();
        ids.continue_past_spellings(
            &source.sequence,
            sent.as_deref(),
            spellings.is_unknown(),
            common,
        )
        .await
        .map_err(|error| PgError::from_allocation(source.name(), &error))?;
        Ok(source)
    }

    /// Opens the block view `name`, or else awaits `sequence`.
    async fn view_or(
        ids: &Ids,
        name: &str,
        sequence: impl Future<Output = Result<Sequence, AllocError>>,
    ) -> Result<Self, AllocError> {
        let Some(view) = ids.view(name).await? else { return sequence.await.map(Self::direct) };
        Ok(Self { sequence: ids.sequence(view.sequence.as_str()).await?, view: Some(view.clone()) })
    }

    fn direct(sequence: Sequence) -> Self {
        Self { sequence, view: None }
    }

    /// Returns the name of the view or sequence, or the combined name of the key.
    pub(crate) fn name(&self) -> &str {
        self.view.as_ref().map_or(self.sequence.name(), |view| &view.name).as_str()
    }

    pub(crate) fn sequence(&self) -> &Sequence {
        &self.sequence
    }

    pub(crate) fn is_view(&self) -> bool {
        self.view.is_some()
    }

    pub(crate) fn is_key(&self) -> bool {
        self.sequence.is_key()
    }

    /// Returns the last issued ID, or the row's value at opening if this server has issued none.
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
