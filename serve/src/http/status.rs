//! The `/v1/sequences` endpoint: stored state and local statistics for every sequence.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use lamport_seq::__private::{StoreHandleExt as _, Suggestion};
use lamport_seq::recovery::Declaration;
use lamport_seq::{Error, SequenceInfo, SequenceName, State};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::diagnostics::Diagnostics;
use super::ids::describe;
use super::listing::{Listing, ListingCache};
use super::probes;
use super::rate::{Rates, SAMPLE_INTERVAL};
use crate::ids::{AllocError, Generator, Ids};
use crate::net::Stage;
use crate::shared::Shared;

const LISTING_TTL: Duration = Duration::from_secs(10);

/// The data behind the status page. A background task samples rates until this is dropped.
pub(super) struct Status {
    listing: ListingCache,
    diagnostics: Diagnostics,
    rates: Arc<Rates>,
    _sampler: JoinSet<()>,
}

/// What the store's listing and this server know about one sequence.
#[derive(Default)]
struct Known<'a> {
    stored: Option<&'a SequenceInfo>,
    open: Option<&'a Generator>,
}

async fn sample_rates(ids: &Ids, rates: &Rates) {
    loop {
        rates.sample(&ids.opened());
        super::recorder::run_upkeep();
        tokio::time::sleep(SAMPLE_INTERVAL).await;
    }
}

impl Status {
    pub(super) fn new(shared: &Shared) -> Self {
        let ids = shared.ids.clone();
        let listing = ListingCache::new(ids.clone(), LISTING_TTL);
        let rates = Arc::<Rates>::default();

        let mut sampler = JoinSet::new();
        let measured = rates.clone();
        sampler.spawn(async move {
            ids.tasks().supervise("rate sampler", |_| sample_rates(&ids, &measured)).await;
        });

        Self { listing, diagnostics: Diagnostics::new(shared.clone()), rates, _sampler: sampler }
    }

    /// Renders the status of all sequences as JSON, sorted by name.
    pub(super) async fn render(&self, ids: &Ids, stage: Stage) -> String {
        let listing = self.listing.get().await;
        let sequences = self.render_sequences(ids, &listing).join(",");

        let server = json!({
            "stage": stage_name(stage),
            "version": env!("CARGO_PKG_VERSION"),
            "problem": probes::ready(ids, stage).err().map(|error| error.detail),
        });
        let outage = ids.degradation().map(|error| error.to_string());
        let store = json!({
            "location": ids.store().location(),
            "protection": ids.protection().and_then(protection_name),
            "read_seconds_ago": listing.read.map(|read| read.elapsed().as_secs()),
            "problem": listing.problem.as_deref().or(outage.as_deref()),
        });
        let doctor = self.diagnostics.render();

        let all = format!(
            r#"{{"server":{server},"store":{store},"doctor":{doctor},"sequences":[{sequences}]}}"#
        );
        all + "\n"
    }

    /// Returns a JSON object for each sequence that is in the store's `listing`, is open on this
    /// server, or could not be opened because it has stopped or is recovering.
    fn render_sequences(&self, ids: &Ids, listing: &Listing) -> Vec<String> {
        let opened = ids.opened();
        let refused = ids.refused();
        let sequences = by_name(&listing.sequences, &opened, &refused);

        let recoveries = ids.store().auto_recoveries();
        let now = UNIX_EPOCH.elapsed().unwrap_or_default();
        let recoveries: BTreeMap<_, _> = recoveries
            .iter()
            .map(|last| (&last.sequence, (last, now.saturating_sub(last.at))))
            .collect();
        let listing_age = listing.read.map(|read| read.elapsed());

        let mut rendered = Vec::with_capacity(sequences.len());
        for (name, Known { stored, open }) in sequences {
            let recovery = recoveries.get(name);
            // `rollback` means that the row had lost writes when it was listed. If the sequence has
            // been recovered since then, that is no longer a problem to report.
            let is_recovered_since = recovery.is_some_and(|(_, age)| Some(*age) <= listing_age);
            let stored = stored.filter(|info| info.rollback.is_none() || !is_recovered_since);
            let problem = problem(name, stored, open, refused.get(name));

            // A row with lost writes is behind IDs that were issued, so do not show its position.
            let stored = stored.filter(|info| info.rollback.is_none());
            let sequence = json!({
                "name": name.as_str(),
                "store": stored.map(describe),
                "server": open.map(|sequence| self.local_statistics(sequence)),
                "problem": problem,
                "auto_recovered": recovery.map(|(last, age)| json!({
                    "seconds_ago": age.as_secs(),
                    "skipped": last.skipped.to_string(),
                    "count": last.count,
                })),
            });
            // Serialize one at a time: 10,000 JSON trees would double the server's memory use.
            rendered.push(sequence.to_string());
        }
        rendered
    }

    /// Returns this server's statistics for a sequence.
    fn local_statistics(&self, sequence: &Generator) -> Value {
        let statistics = sequence.statistics();
        let rate = self.rates.of(sequence);
        let left = sequence.remaining();
        #[expect(clippy::cast_precision_loss, reason = "the time is an estimate")]
        let seconds_left = rate.filter(|rate| rate.used > 0.0).map(|rate| left as f64 / rate.used);

        json!({
            "state": state(&sequence.state()),
            "last_given": sequence.position().to_string(),
            "left": left.to_string(),
            "used_percent": sequence.definition().used_percent(left),
            "full_percent": sequence.definition().full_percent(left),
            "buffered": statistics.buffered.to_string(),
            "reserve_seconds": statistics.reserve_time.map(|time| time.as_secs()),
            "given": statistics.given.to_string(),
            "burned": statistics.burned.to_string(),
            "given_per_second": rate.map(|rate| rate.issued),
            "used_per_second": rate.map(|rate| rate.used),
            "exhausted_in_seconds": seconds_left.map(f64::round),
            "cached_keys": sequence.cached_keys(),
        })
    }
}

fn by_name<'a>(
    listed: &'a [SequenceInfo],
    opened: &'a [Generator],
    refused: &'a BTreeMap<SequenceName, State>,
) -> BTreeMap<&'a SequenceName, Known<'a>> {
    let mut sequences = BTreeMap::<_, Known<'_>>::new();
    for info in listed {
        sequences.entry(&info.name).or_default().stored = Some(info);
    }
    for sequence in opened {
        sequences.entry(sequence.name()).or_default().open = Some(sequence);
    }
    for name in refused.keys() {
        sequences.entry(name).or_default();
    }
    sequences
}

/// Returns the value of `--protection` that selects `protection`.
fn protection_name(protection: Declaration) -> Option<&'static str> {
    match protection {
        Declaration::Off => Some("off"),
        Declaration::Independent => Some("independent"),
        Declaration::Skip { .. } => Some("skip-ahead"),
        _ => None,
    }
}

fn stage_name(stage: Stage) -> &'static str {
    match stage {
        Stage::Starting => "starting",
        Stage::Serving => "serving",
        Stage::Draining | Stage::Closing | Stage::Aborting => "stopping",
    }
}

fn state(state: &State) -> &'static str {
    match state {
        State::Degraded { .. } => "degraded",
        State::Stopped { .. } => "stopped",
        State::Closed => "closed",
        // A reservation in progress is normal operation.
        _ => "ready",
    }
}

/// The `problem` member of a sequence.
struct Problem {
    kind: &'static str,
    detail: String,
    hint: Option<String>,
    /// How long the problem has lasted, if that is known.
    seconds: Option<u64>,
}

impl Problem {
    fn new(kind: &'static str, detail: String, hint: Option<String>) -> Self {
        Self { kind, detail, hint, seconds: None }
    }

    fn into_json(self) -> Value {
        let Self { kind, detail, hint, seconds } = self;
        json!({ "kind": kind, "detail": detail, "hint": hint, "seconds": seconds })
    }
}

/// Describes what keeps a sequence from issuing IDs normally, and the suggested fix.
///
/// `stored` is the sequence's row, and `open` is this server's generator for it. `refused` is the
/// state that kept the server from opening one. Returns `None` if the sequence is healthy.
fn problem(
    name: &SequenceName,
    stored: Option<&SequenceInfo>,
    open: Option<&Generator>,
    refused: Option<&State>,
) -> Option<Value> {
    let rollback = stored.and_then(|info| info.rollback.as_ref());
    let state = open.map(Generator::state).or(refused.cloned());

    let problem = match (state, rollback) {
        (Some(State::Recovering), _) => {
            let error = AllocError::from(Error::Recovering { sequence: name.clone() });
            Problem::new("recovering", error.to_string(), error.hint())
        }
        (Some(State::Stopped { cause }), _) => {
            Problem::new("stopped", cause.to_string(), Some(cause.hint()))
        }
        (_, Some(cause)) => {
            let detail = format!("sequence `{name}` has lost writes: {cause}");
            let hint = format!(
                "run {} to review the evidence and the fix, and follow docs/guides/recovery.md",
                Suggestion::Recover
            );
            Problem::new("stopped", detail, Some(hint))
        }
        (Some(State::Degraded { since, cause }), _) => Problem {
            kind: "degraded",
            detail: cause.to_string(),
            hint: cause.hint().map(str::to_owned),
            seconds: Some(since.elapsed().as_secs()),
        },
        _ => {
            let error = exhausted(stored, open)?;
            Problem::new("exhausted", error.to_string(), error.hint())
        }
    };
    Some(problem.into_json())
}

/// Returns the error that the next request would get if the sequence is exhausted.
fn exhausted(stored: Option<&SequenceInfo>, open: Option<&Generator>) -> Option<Error> {
    // Prefer the generator's count, which includes IDs that are reserved but still buffered.
    let (sequence, definition, left) = match open {
        Some(open) => (open.name(), open.definition(), open.remaining()),
        None => stored.map(|info| (&info.name, info.definition, info.remaining()))?,
    };
    let sequence = sequence.clone();
    let end = definition.end();
    (left == 0).then_some(Error::Exhausted { sequence, end, left, wanted: 1 })
}

#[cfg(test)]
mod tests {
    use lamport_seq::recovery::declare;
    use lamport_seq::{Catalog, StoreHandle};
    use test_support::outage::Databases;

    use super::*;
    use crate::config::Config;
    use crate::credentials::Reloader;
    use crate::options::Options;

    fn server(store: StoreHandle) -> Shared {
        let config = Config::new(Options::default());
        let credentials = Reloader::load(&config).unwrap().credentials;
        Shared { ids: Arc::new(Ids::new(store, &config)), credentials, config: Arc::new(config) }
    }

    async fn reported_protection(server: &Shared) -> Value {
        let status = Status::new(server).render(&server.ids, Stage::Serving).await;
        serde_json::from_str::<Value>(&status).unwrap()["store"]["protection"].take()
    }

    #[tokio::test(start_paused = true)]
    async fn the_protection_is_named_once_the_store_has_been_checked() {
        let unprotected = Databases::undeclared().handle_without_independent_store();
        let skipping = Databases::undeclared().handle_without_independent_store();
        declare(&Catalog::new(&skipping), Declaration::Skip { allows_keys: false }).await.unwrap();
        let claiming = Databases::start().await.handle();

        for (store, name) in
            [(unprotected, "off"), (skipping, "skip-ahead"), (claiming, "independent")]
        {
            let server = server(store.fresh());
            assert_eq!(reported_protection(&server).await, Value::Null);

            server.ids.client().await.unwrap();
            assert_eq!(reported_protection(&server).await, name);
        }
    }
}
