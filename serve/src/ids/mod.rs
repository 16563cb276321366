//! ID allocation. All protocols share one generator per sequence, so a server issues IDs in order.

mod creation;
mod describe;
mod discovery;
mod error;
mod generator;
mod identity;
mod keys;
mod missing;
mod nodes;
mod open;
mod open_map;
mod spellings;
mod startup;
mod volumes;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::ops::RangeInclusive;
use std::sync::{Mutex, RwLock};
use std::time::Duration;

use lamport_seq::__private::concurrent::join_all;
use lamport_seq::__private::history::Recorder;
use lamport_seq::__private::{StoreHandleExt as _, Tasks, WaitingFor, admin, boxed, tasks_of};
use lamport_seq::store::StoreError;
use lamport_seq::{
    Catalog, Client, Error, IdRange, Key, KeyCatalog, PerKeySequence, Sequence, SequenceInfo,
    SequenceName, State, StopCause, StoreHandle,
};
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::timeout;

use self::creation::Creations;
pub(crate) use self::error::{AllocError, ErrorKind};
pub(crate) use self::generator::Generator;
use self::identity::Identity;
pub(crate) use self::keys::Meaning;
use self::missing::NameCache;
pub(crate) use self::missing::Naming;
use self::nodes::UnreachableNodes;
use self::open_map::OpenMap;
use self::spellings::Compared;
use self::volumes::Volumes;
use crate::config::Config;
use crate::options::View;

const PAGE_SIZE: u32 = 1000;
/// How many sequences are read concurrently when listing by name.
const READ_BATCH: usize = 16;
/// The limit on concurrent full scans, each of which holds every sequence in memory.
const MAX_SCANS: usize = 4;

/// The server's generators and allocation limits.
pub(crate) struct Ids {
    store: StoreHandle,
    /// Set once the store has been checked. An earlier reservation could take a lost range.
    client: OnceCell<Client>,
    /// The sequences to serve. Empty means all.
    only: Vec<SequenceName>,
    /// Block views. A cell is set once the store confirms that no sequence has the view's name.
    views: Vec<(View, OnceCell<()>)>,
    limit: u64,
    wait: Duration,
    pub(crate) ahead: Duration,
    history: Option<Recorder>,
    block_sizes: HashMap<Option<SequenceName>, RangeInclusive<u64>>,
    scans: Semaphore,
    open: OpenMap<Sequence>,
    per_key: OpenMap<PerKeySequence>,
    /// Cached because opening one reads the parent row serially, for which all keys would contend.
    key_catalogs: OpenMap<KeyCatalog>,
    key_cache: usize,
    compared: Compared,
    /// Counts the allocations from keys that are in progress.
    key_writes: Semaphore,
    /// The open sequences and views that [`meaning`](Self::meaning) found not to be keys.
    folded_names: RwLock<HashSet<Box<str>>>,
    refused: Mutex<BTreeMap<SequenceName, State>>,
    /// The sequences that were read in order to fill a buffer, but had never issued an ID.
    unused: Mutex<HashSet<Box<str>>>,
    /// The sequences that were read for that purpose, but had been dropped.
    dropped: Mutex<HashSet<SequenceName>>,
    names: NameCache,
    creations: Creations,
    pub(crate) identity: Identity,
    pub(crate) volumes: Volumes,
    pub(crate) unreachable_nodes: UnreachableNodes,
}

impl Ids {
    /// Creates the state that all connections share to allocate IDs. Opens no sequence yet.
    pub(crate) fn new(store: StoreHandle, config: &Config) -> Self {
        let options = &config.options;
        Self {
            store,
            client: OnceCell::new(),
            only: options.only.clone(),
            views: options.views.iter().map(|view| (view.clone(), OnceCell::new())).collect(),
            limit: options.ids_per_call,
            wait: options.wait,
            ahead: options.ahead,
            history: options.history.clone(),
            block_sizes: config.block_sizes.clone(),
            scans: Semaphore::new(MAX_SCANS),
            open: OpenMap::new(),
            per_key: OpenMap::new(),
            key_catalogs: OpenMap::new(),
            key_cache: config.key_cache,
            compared: Compared::new(config.key_cache),
            key_writes: Semaphore::new(keys::WRITE_PERMITS as usize),
            folded_names: RwLock::default(),
            refused: Mutex::default(),
            unused: Mutex::default(),
            dropped: Mutex::default(),
            names: NameCache::default(),
            creations: Creations::default(),
            identity: Identity::default(),
            volumes: Volumes::default(),
            unreachable_nodes: UnreachableNodes::default(),
        }
    }

    /// Returns the generator of a sequence, or of the [key](Self::key) with this combined name.
    pub(crate) async fn sequence(&self, name: &str) -> Result<Sequence, AllocError> {
        if let Some(sequence) = self.get_open(name) {
            return Ok(sequence);
        }
        // Boxed to keep the future of the open case small.
        let ordinary = Box::pin(self.ordinary(name));
        let Some((prefix, key)) = self.split(name) else { return ordinary.await };
        self.ordinary_or_key(prefix, ordinary, self.key(prefix, key)).await
    }

    /// Splits a name that could be a combined name into its sequence and key.
    fn split<'a>(&self, name: &'a str) -> Option<(&'a str, &'a str)> {
        Key::split(name).filter(|_| self.view_named(name).is_none())
    }

    /// Returns the generator of an ordinary sequence if it is open.
    pub(crate) fn get_open(&self, name: &str) -> Option<Sequence> {
        self.open.get(name)
    }

    /// Returns the state of a sequence of either kind if it is open and not being reopened.
    fn state(&self, name: &str) -> Option<State> {
        match self.get_open(name) {
            Some(sequence) if !sequence.can_reopen() => Some(sequence.state()),
            _ => self.per_key.get(name).map(|sequence| sequence.state()),
        }
    }

    /// Returns the block view with this name, if any.
    pub(crate) async fn view(&self, name: &str) -> Result<Option<&View>, AllocError> {
        let Some((view, is_free)) = self.view_named(name) else { return Ok(None) };
        is_free.get_or_try_init(|| self.check_view(view)).await?;
        Ok(Some(view))
    }

    pub(crate) fn view_named(&self, name: &str) -> Option<&(View, OnceCell<()>)> {
        self.views.iter().find(|(view, _)| view.name.as_str() == name)
    }

    /// Rejects a view with the name of a sequence or key, whose clients would receive duplicates.
    async fn check_view(&self, view: &View) -> Result<(), AllocError> {
        if let Some((prefix, _)) = Key::split(view.name.as_str())
            && let Ok(prefix) = SequenceName::new(prefix)
        {
            match admin::inspect(&self.catalog(), &prefix).await {
                Ok(info) if info.per_key && !info.retired => {
                    return Err(AllocError::ViewIsKey {
                        name: view.name.clone(),
                        parent: info.name,
                    });
                }
                Err(error) if !is_unusable(&error) => return Err(error.into()),
                _ => {}
            }
        }

        match admin::inspect(&self.catalog(), &view.name).await {
            Ok(info) if !info.retired => {
                Err(AllocError::NameTaken { name: info.name, sequence: view.sequence.clone() })
            }
            Ok(_) | Err(Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Returns the first name conflict between a view and a sequence. If the store is unavailable,
    /// each view is still checked on first use.
    pub(crate) async fn view_name_conflict(&self) -> Option<AllocError> {
        for (view, _) in &self.views {
            match self.check_view(view).await {
                Ok(()) => {}
                Err(taken @ (AllocError::NameTaken { .. } | AllocError::ViewIsKey { .. })) => {
                    return Some(taken);
                }
                Err(_) => return None,
            }
        }
        None
    }

    fn allowed(&self, name: &str) -> Result<SequenceName, AllocError> {
        let sequence = SequenceName::try_from(name).map_err(Error::from)?;
        if let Some((view, _)) = self.view_named(name) {
            return Err(AllocError::View { name: sequence, sequence: view.sequence.clone() });
        }
        if self.is_served(&sequence) { Ok(sequence) } else { Err(AllocError::NotServed(sequence)) }
    }

    fn is_served(&self, name: &SequenceName) -> bool {
        self.only.is_empty() || self.only.contains(name)
    }

    /// Allocates one ID.
    pub(crate) async fn next(&self, sequence: &Sequence) -> Result<i64, AllocError> {
        let _permit = self.admit(sequence)?;
        Ok(sequence.next_id().await?)
    }

    /// Allocates all `count` IDs or none, in as few ranges as possible.
    pub(crate) async fn many(
        &self,
        sequence: &Sequence,
        count: u64,
    ) -> Result<Vec<IdRange>, AllocError> {
        self.check(count)?;
        let _permit = self.admit(sequence)?;
        Ok(sequence.next_ids(count).await?)
    }

    /// Allocates `count` consecutive IDs, for clients that receive one ID and derive the rest.
    #[boxed]
    pub(crate) async fn range(
        &self,
        sequence: &Sequence,
        count: u64,
    ) -> Result<IdRange, AllocError> {
        self.check(count)?;
        let increment = sequence.definition().increment_by();
        if count > 1 && increment != 1 {
            return Err(AllocError::Count(format!(
                "`{}` increments by {increment}, so it has no consecutive IDs; request one ID \
                 at a time",
                sequence.name()
            )));
        }
        let _permit = self.admit(sequence)?;
        Ok(sequence.next_range(count).await?)
    }

    /// Returns why the IDs of an ordinary sequence are held back, if that is deliberate.
    pub(crate) fn waiting_for(&self, name: &str) -> Option<WaitingFor> {
        // Keys take no part in those waits, and ending a key's request would leave a gap.
        let parent = self.split(name).map_or(name, |(prefix, _)| prefix);
        if self.per_key.get(parent).is_some() {
            return None;
        }
        admin::waiting_for(&self.store, &SequenceName::new(name).ok()?)
    }

    /// Returns the maximum number of IDs per request.
    pub(crate) fn limit(&self) -> u64 {
        self.limit
    }

    /// Checks `count` against the per-request limit.
    pub(crate) fn check(&self, count: u64) -> Result<(), AllocError> {
        match count {
            0 => Err(AllocError::Count("requested 0 IDs; the minimum is 1".to_owned())),
            _ if count > self.limit => Err(AllocError::Count(format!(
                "requested {count} IDs, but the limit is {}; request fewer or raise \
                 `--ids-per-call`",
                self.limit
            ))),
            _ => Ok(()),
        }
    }

    /// Reads the stored state of a sequence or key without allocating an ID. Fails if it was rolled
    /// back.
    #[boxed]
    pub(crate) async fn lookup(&self, name: &str) -> Result<SequenceInfo, AllocError> {
        let ordinary = Box::pin(async {
            let sequence = self.allowed(name)?;
            self.state(name).map_or(Ok(()), |state| check_position(&sequence, state))?;
            Ok(self.store.unless_down(self.wait, self.catalog().get(sequence)).await?)
        });
        match self.split(name) {
            Some((prefix, key)) => {
                self.ordinary_or_key(prefix, ordinary, self.lookup_key(prefix, key)).await
            }
            None => ordinary.await,
        }
    }

    /// Checks that a sequence exists. Skips the store if its generator is running.
    pub(crate) async fn check_exists(&self, name: &str) -> Result<(), AllocError> {
        match self.get_open(name).map(|sequence| sequence.state()) {
            None | Some(State::Stopped { .. } | State::Recovering) => {
                self.lookup(name).await.map(drop)
            }
            Some(_) => Ok(()),
        }
    }

    /// Reads the named sequences, omitting any that are missing, dropped, corrupt or not served.
    /// A rolled-back sequence is included, with [`SequenceInfo::rollback`] set.
    pub(crate) async fn list_named(
        &self,
        names: &[SequenceName],
    ) -> Result<Vec<SequenceInfo>, AllocError> {
        let mut names: Vec<_> = names.iter().filter(|name| self.is_served(name)).collect();
        names.sort_unstable();
        names.dedup();

        let mut found = Vec::new();
        for batch in names.chunks(READ_BATCH) {
            let catalog = self.catalog();
            for result in join_all(batch.iter().map(|name| admin::inspect(&catalog, name))).await {
                match result {
                    Ok(info) if !info.retired => found.push(info),
                    Ok(_) => {}
                    Err(error) if is_unusable(&error) => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(found)
    }

    /// Lists the served sequences in no particular order. A scan of the store stops after the page
    /// that reaches `limit`.
    pub(crate) async fn list(&self, limit: usize) -> Result<Vec<SequenceInfo>, AllocError> {
        if !self.only.is_empty() {
            return self.list_named(&self.only).await;
        }

        let _permit =
            timeout(self.wait, self.scans.acquire()).await.map_err(|_| AllocError::Busy)?;
        let listed = admin::list_in_service(&self.catalog(), limit).await?;
        Ok(listed.sequences.into_iter().flatten().collect())
    }

    fn catalog(&self) -> Catalog {
        Catalog::new(&self.store).timeout(self.wait)
    }

    /// Returns the open generators, sorted by name.
    pub(crate) fn opened(&self) -> Vec<Generator> {
        let mut sequences: Vec<_> =
            self.open.values().into_iter().map(Generator::Ordinary).collect();
        sequences.extend(self.per_key.values().into_iter().map(Generator::PerKey));
        sequences.sort_unstable_by(|a, b| a.name().cmp(b.name()));
        sequences
    }

    pub(crate) fn store(&self) -> &StoreHandle {
        &self.store
    }

    pub(crate) fn tasks(&self) -> &Tasks {
        tasks_of(&self.store)
    }

    /// Returns why the server is degraded: its heartbeat or a background task has failed.
    pub(crate) fn degradation(&self) -> Option<StoreError> {
        self.store.heartbeat_error().or_else(|| Some(self.tasks().failure()?.cause))
    }

    /// Closes all generators and records the IDs that this burns.
    pub(crate) async fn close(&self) {
        if let Some(client) = self.client.get() {
            client.shutdown().await;
        }
    }
}

/// Returns whether a sequence has stopped because it was dropped.
pub(crate) fn is_dropped(state: &State) -> bool {
    matches!(state, State::Stopped { cause } if cause.cause == StopCause::Retired)
}

/// Fails if a generator has stopped for a reason other than a drop. Its row may then be behind IDs
/// that only this server knows of.
fn check_position(name: &SequenceName, state: State) -> Result<(), Error> {
    match state {
        State::Recovering => Err(Error::Recovering { sequence: name.clone() }),
        State::Stopped { cause } if cause.cause != StopCause::Retired => Err(Error::Stopped(cause)),
        _ => Ok(()),
    }
}

/// Returns whether an error concerns one sequence rather than the store as a whole.
fn is_unusable(error: &Error) -> bool {
    matches!(
        error,
        Error::NotFound { .. } | Error::NotAdopted { .. } | Error::IsKey { .. } | Error::Stopped(_)
    )
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use lamport_seq::Definition;
    use lamport_seq::testing::MemoryStore;

    use super::*;
    use crate::options::Options;

    async fn ids(options: Options) -> Arc<Ids> {
        let store = StoreHandle::new(MemoryStore::new());
        Catalog::new(&store).create("orders", Definition::default()).await.unwrap();
        Arc::new(Ids::new(store, &Config::new(options)))
    }

    #[tokio::test]
    async fn concurrent_first_requests_share_one_generator() {
        let ids = ids(Options::default()).await;
        let calls = (0..100).map(|_| {
            let ids = ids.clone();
            tokio::spawn(async move {
                let orders = ids.sequence("orders").await.unwrap();
                ids.next(&orders).await.unwrap()
            })
        });
        let mut issued = Vec::new();
        for call in calls.collect::<Vec<_>>() {
            issued.push(call.await.unwrap());
        }
        issued.sort_unstable();
        assert!(issued.into_iter().eq(1..=100), "all IDs come from one block");
        assert_eq!(ids.opened()[0].statistics().reservations, 1);
    }

    #[tokio::test]
    async fn unknown_names_fail_and_are_not_cached() {
        let ids = ids(Options::default()).await;
        for name in ["ordres", "", "a\u{200b}", &"x".repeat(10_000)] {
            let error = ids.sequence(name).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::NotFound, "{error}");
        }
        assert!(ids.opened().is_empty());
        assert_eq!(ids.lookup("ordres").await.unwrap_err().kind(), ErrorKind::NotFound);
    }

    #[tokio::test]
    async fn only_restricts_the_served_sequences() {
        let only = vec!["orders".parse().unwrap()];
        let ids = ids(Options { only, ..Options::default() }).await;
        let store = ids.store.clone();
        Catalog::new(&store).create("invoices", Definition::default()).await.unwrap();
        let error = ids.sequence("invoices").await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::NotFound);
        assert!(error.to_string().contains("does not serve `invoices`"), "{error}");
        let listed = ids.list(10).await.unwrap();
        assert_eq!((listed.len(), listed[0].name.as_str()), (1, "orders"));
    }

    #[tokio::test]
    async fn count_must_be_within_the_limit() {
        let ids = ids(Options { ids_per_call: 100, ..Options::default() }).await;
        let orders = ids.sequence("orders").await.unwrap();
        for count in [0, 101, u64::MAX] {
            assert_eq!(ids.many(&orders, count).await.unwrap_err().kind(), ErrorKind::Count);
            assert_eq!(ids.range(&orders, count).await.unwrap_err().kind(), ErrorKind::Count);
        }
        let range = ids.range(&orders, 100).await.unwrap();
        assert_eq!((range.first(), range.last()), (1, 100), "rejected requests allocate nothing");
    }
}
