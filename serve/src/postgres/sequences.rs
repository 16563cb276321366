//! Per-session state of `nextval`, `currval` and `lastval`.

use std::collections::HashMap;

use lamport_seq::IdRange;

use super::error::PgError;
use super::id_source::IdSource;
use crate::memory::{ALLOWANCE, Budget, Charge};
use crate::shared::Shared;

/// The sequences that a session has opened, and the last ID it received from each.
pub(crate) struct SessionSequences {
    by_name: HashMap<Box<str>, OpenSequence>,
    last: Option<i64>,
    memory: usize,
    charge: Charge,
}

struct OpenSequence {
    source: IdSource,
    last: Option<i64>,
}

impl SessionSequences {
    pub(crate) fn new(budget: &Budget) -> Self {
        Self { by_name: HashMap::new(), last: None, memory: 0, charge: budget.account(ALLOWANCE) }
    }

    /// Opens a sequence if necessary, without allocating an ID.
    pub(crate) async fn open(&mut self, shared: &Shared, name: &str) -> Result<(), PgError> {
        if self.by_name.get(name).is_some_and(|open| !open.source.can_reopen()) {
            return Ok(());
        }
        let opened = IdSource::open(&shared.ids, name).await;
        let source = opened.map_err(|error| PgError::from_allocation(name, &error))?;
        if let Some(open) = self.by_name.get_mut(name) {
            open.source = source;
        } else {
            let memory = self.memory + name.len() + size_of::<(Box<str>, OpenSequence)>();
            self.charge.resize(memory)?;
            self.memory = memory;
            self.by_name.insert(name.into(), OpenSequence { source, last: None });
        }
        Ok(())
    }

    /// Returns the current position of an open sequence.
    pub(crate) fn position(&self, name: &str) -> Option<i64> {
        self.by_name.get(name).map(|open| open.source.position())
    }

    /// Allocates one ID from an open sequence.
    pub(crate) async fn next(&mut self, shared: &Shared, name: &str) -> Result<i64, PgError> {
        let open = self.by_name.get_mut(name).ok_or_else(|| PgError::no_relation(name))?;
        let next = open.source.next(&shared.ids).await;
        let id = next.map_err(|error| PgError::from_allocation(name, &error))?;
        (open.last, self.last) = (Some(id), Some(id));
        Ok(id)
    }

    /// Allocates all `count` IDs or none from an open sequence.
    pub(crate) async fn many(
        &mut self,
        shared: &Shared,
        name: &str,
        count: u64,
    ) -> Result<Vec<IdRange>, PgError> {
        let open = self.by_name.get_mut(name).ok_or_else(|| PgError::no_relation(name))?;
        let taken = open.source.many(&shared.ids, count).await;
        let taken = taken.map_err(|error| PgError::from_allocation(name, &error))?;
        open.last = taken.last().map(IdRange::last);
        self.last = open.last;
        Ok(taken)
    }

    /// Implements `currval`.
    pub(crate) async fn current(&mut self, shared: &Shared, name: &str) -> Result<i64, PgError> {
        self.open(shared, name).await?;
        self.by_name.get(name).and_then(|open| open.last).ok_or_else(|| {
            undefined(format!("currval of sequence \"{name}\" is not yet defined in this session"))
        })
    }

    /// Implements `lastval`.
    pub(crate) fn last(&self) -> Result<i64, PgError> {
        self.last.ok_or_else(|| undefined("lastval is not yet defined in this session".to_owned()))
    }
}

fn undefined(message: String) -> PgError {
    PgError::new("55000", message).hint("call nextval on this connection first")
}
