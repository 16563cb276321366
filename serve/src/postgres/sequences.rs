//! Per-session state of `nextval`, `currval` and `lastval`.

use std::collections::{HashMap, VecDeque};

use lamport_seq::IdRange;

use super::error::PgError;
use super::id_source::IdSource;
use super::name::Target;
use crate::ids::Ids;
use crate::memory::{ALLOWANCE, Budget, Charge};

/// The number of keys whose `currval` a session remembers.
const RECENT_KEYS: usize = 32;

/// The sequences that a session has opened, and the last ID it received from each.
pub(crate) struct SessionSequences {
    open: Vec<OpenSequence>,
    /// Indexes into `open`.
    by_name: HashMap<Box<str>, usize>,
    /// The combined name and last ID of the most recently used keys, newest first.
    recent_keys: VecDeque<(Box<str>, i64)>,
    last: Option<i64>,
    memory: usize,
    charge: Charge,
}

struct OpenSequence {
    source: IdSource,
    is_strict: bool,
    last: Option<i64>,
}

/// A resolved argument of `nextval`, valid for one statement.
pub(crate) enum Handle {
    /// The index of a sequence that the session keeps open.
    Cached(usize),
    /// A key. Sessions do not keep keys open, because that would prevent their eviction.
    Key(Box<IdSource>),
}

impl SessionSequences {
    pub(crate) fn new(budget: &Budget) -> Self {
        Self {
            open: Vec::new(),
            by_name: HashMap::new(),
            recent_keys: VecDeque::new(),
            last: None,
            memory: 0,
            charge: budget.account(ALLOWANCE),
        }
    }

    /// Opens a sequence or key if necessary, without allocating an ID.
    pub(crate) async fn open(&mut self, ids: &Ids, target: &Target) -> Result<Handle, PgError> {
        if let Target::Ordinary(name) | Target::Exact(name) = target
            && let Some(&index) = self.by_name.get(name)
        {
            return Ok(Handle::Cached(index));
        }
        // Boxed to keep the future of the cached case small.
        let source = IdSource::open(ids, target).await?;
        self.handle(source)
    }

    /// Returns whether the session has opened `name`, and it is not strict.
    pub(crate) fn is_buffered(&self, name: &str) -> bool {
        self.by_name.get(name).is_some_and(|index| !self.open[*index].is_strict)
    }

    fn handle(&mut self, source: IdSource) -> Result<Handle, PgError> {
        if source.is_key() {
            return Ok(Handle::Key(Box::new(source)));
        }
        self.cache(source).map(Handle::Cached)
    }

    fn cache(&mut self, source: IdSource) -> Result<usize, PgError> {
        let name = source.name();
        if let Some(&index) = self.by_name.get(name) {
            self.open[index].source = source;
            return Ok(index);
        }
        let memory = self.memory + name.len() + size_of::<(Box<str>, usize, OpenSequence)>();
        self.charge.resize(memory)?;
        self.memory = memory;
        let index = self.open.len();
        self.by_name.insert(name.into(), index);
        let is_strict = source.sequence().definition().is_strict();
        self.open.push(OpenSequence { source, is_strict, last: None });
        Ok(index)
    }

    pub(crate) fn source<'a>(&'a self, handle: &'a Handle) -> &'a IdSource {
        match handle {
            Handle::Cached(index) => &self.open[*index].source,
            Handle::Key(source) => source,
        }
    }

    /// Allocates one ID.
    pub(crate) async fn next(&mut self, ids: &Ids, target: &Target) -> Result<i64, PgError> {
        let handle = self.open(ids, target).await?;
        let source = self.source(&handle);
        let next = source.next(ids).await;
        let id = next.map_err(|error| PgError::from_allocation(source.name(), &error))?;
        self.remember(&handle, id);
        Ok(id)
    }

    /// Allocates all `count` IDs or none.
    pub(crate) async fn many(
        &mut self,
        ids: &Ids,
        target: &Target,
        count: u64,
    ) -> Result<Vec<IdRange>, PgError> {
        let handle = self.open(ids, target).await?;
        let source = self.source(&handle);
        let taken = source.many(ids, count).await;
        let taken = taken.map_err(|error| PgError::from_allocation(source.name(), &error))?;
        if let Some(range) = taken.last() {
            self.remember(&handle, range.last());
        }
        Ok(taken)
    }

    /// Records an ID that a pipelined statement has allocated.
    pub(crate) fn remember_source(&mut self, source: IdSource, id: i64) {
        match self.handle(source) {
            Ok(handle) => self.remember(&handle, id),
            // At the memory limit, only `currval` fails.
            Err(_) => self.last = Some(id),
        }
    }

    fn remember(&mut self, handle: &Handle, id: i64) {
        self.last = Some(id);
        match handle {
            Handle::Cached(index) => self.open[*index].last = Some(id),
            Handle::Key(source) => {
                self.recent_keys.retain(|(name, _)| **name != *source.name());
                self.recent_keys.truncate(RECENT_KEYS - 1);
                self.recent_keys.push_front((source.name().into(), id));
            }
        }
    }

    /// Implements `currval`.
    pub(crate) async fn current(&mut self, ids: &Ids, target: &Target) -> Result<i64, PgError> {
        // Opening a typed key may advance it, which only `nextval` should do.
        let target = if let Target::Typed { target, .. } = target { target } else { target };
        let handle = self.open(ids, target).await?;
        let name = self.source(&handle).name();
        let error = || {
            undefined(format!("currval of sequence \"{name}\" is not yet defined in this session"))
        };
        if let Handle::Cached(index) = handle {
            return self.open[index].last.ok_or_else(error);
        }
        let recent = self.recent_keys.iter().find(|(recent, _)| **recent == *name);
        recent.map(|(_, id)| *id).ok_or_else(|| {
            error().hint(format!(
                "call nextval on this connection first; it remembers its last {RECENT_KEYS} keys"
            ))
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
