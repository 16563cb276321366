//! Compares a per-key sequence with a hand-written counter table.

mod baseline;
mod contender;
mod results;

use std::sync::Arc;

use lamport_seq::__private::open_per_key;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::{Catalog, Definition, PerKeySequence, StoreHandle};
use uuid::Uuid;

use self::baseline::Baseline;
use self::contender::{Contender, Counter};
use self::results::Comparison;
pub use self::results::KeyOutcome;
use crate::error::Error;
use crate::plan::Plan;

/// A benchmark of warm keys, new keys and one hot key, which runs in the calling process.
#[derive(Clone, Debug)]
pub struct KeyPlan {
    plan: Plan,
    warm_keys: u64,
}

/// How callers choose their keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Workload {
    /// Each caller cycles through its own share of existing, cached keys.
    Warm,
    /// Every call uses a key for the first time.
    New,
    /// All callers use the same key.
    Hot,
}

impl Workload {
    const ALL: [Self; 3] = [Self::Warm, Self::New, Self::Hot];

    fn name(self) -> &'static str {
        match self {
            Self::Warm => "warm",
            Self::New => "new",
            Self::Hot => "hot",
        }
    }
}

/// One combination of workload and caller count.
#[derive(Clone, Copy, Debug)]
struct Case {
    /// The case's position in the plan, which keeps its keys apart from those of other cases.
    index: usize,
    workload: Workload,
    callers: u64,
    warm_keys_per_caller: u64,
}

impl KeyPlan {
    /// Creates a benchmark with the callers, rounds and times of `plan`. `warm_keys` is rounded up
    /// to a multiple of the number of callers.
    pub fn new(plan: Plan, warm_keys: u64) -> Result<Self, Error> {
        plan.check()?;
        if warm_keys == 0 { Err(Error::Empty) } else { Ok(Self { plan, warm_keys }) }
    }

    /// Runs the benchmark on a temporary sequence in `store`, whose rows remain afterward. With
    /// `cluster`, also runs the baseline on a temporary table.
    ///
    /// Before each round, `watch` receives the finished and total rounds and the workload's name.
    pub async fn run(
        &self,
        store: &StoreHandle,
        cluster: Option<&CqlStore>,
        watch: &mut (dyn FnMut(u64, u64, &str) + Send),
    ) -> Result<KeyOutcome, Error> {
        let name = format!("bench-{:08x}", Uuid::new_v4().as_fields().0);
        let table = name.replace('-', "_");
        let catalog = Catalog::new(store).timeout(self.plan.timeout);
        let definition = Definition::builder().strict(true).build();
        catalog
            .create_per_key(name.as_str(), definition.map_err(lamport_seq::Error::from)?)
            .await?;

        // Errors stay inside this block, so that the cleanup below always runs.
        let measured = async {
            let mut counters = vec![Counter::Library(self.open(store, &name).await?)];
            if let Some(cluster) = cluster {
                let baseline = Baseline::create(cluster, &table, self.plan.timeout).await?;
                counters.push(Counter::Baseline(Arc::new(baseline)));
            }
            self.measure(&counters, watch).await
        };
        let measured = measured.await;

        let mut warnings = Vec::new();
        if let Err(error) = catalog.drop(name.as_str()).await {
            warnings.push(format!("cannot drop temporary sequence {name}: {error}"));
        }
        if let Some(cluster) = cluster
            && let Err(error) = Baseline::drop_table(cluster, &table).await
        {
            warnings.push(format!("cannot drop temporary table {table}: {error}"));
        }
        Ok(KeyOutcome { warnings, ..measured? })
    }

    async fn open(&self, store: &StoreHandle, name: &str) -> Result<PerKeySequence, Error> {
        // Leave room for the keys that rounding adds, so that warm keys are never evicted.
        let keys = usize::try_from(self.warm_keys.saturating_add(Plan::CALLERS));
        let open = open_per_key(store, name).cache_size(keys.unwrap_or(usize::MAX));
        Ok(open.timeout(self.plan.timeout).await?)
    }

    /// Measures the library, which is the first counter, and the baseline if there is one.
    async fn measure(
        &self,
        counters: &[Counter],
        watch: &mut (dyn FnMut(u64, u64, &str) + Send),
    ) -> Result<KeyOutcome, Error> {
        let cases = self.cases();
        let mut done = 0;
        let total = self.plan.rounds.saturating_mul(cases.len() as u64);
        let mut outcome = KeyOutcome::default();

        for case in cases {
            watch(done, total, case.workload.name());
            let mut contenders = Vec::new();
            for counter in counters {
                contenders.push(Contender::prepare(counter.clone(), case).await?);
            }

            let mut row = Comparison { case, library: Vec::new(), baseline: Vec::new() };
            for round in 0..self.plan.rounds {
                self.measure_round(round, &contenders, &mut row).await?;
                done += 1;
                watch(done, total, case.workload.name());
            }

            for contender in contenders {
                contender.add_violations(&mut outcome);
            }
            outcome.rows.push(row);
        }
        Ok(outcome)
    }

    /// Runs one trial of each contender, and adds the results to `row`.
    async fn measure_round(
        &self,
        round: u64,
        contenders: &[Arc<Contender>],
        row: &mut Comparison,
    ) -> Result<(), Error> {
        let mut trials: Vec<_> =
            contenders.iter().zip([&mut row.library, &mut row.baseline]).collect();
        // Alternate the order, so that a store that is still warming up favors neither.
        if round % 2 == 1 {
            trials.reverse();
        }

        for (contender, results) in trials {
            results.push(contender.trial(self.plan.warm_up, self.plan.duration).await?);
        }
        Ok(())
    }

    fn cases(&self) -> Vec<Case> {
        let mut cases = Vec::new();
        for workload in Workload::ALL {
            for &callers in &self.plan.callers {
                let warm_keys_per_caller = self.warm_keys.div_ceil(callers);
                cases.push(Case { index: cases.len(), workload, callers, warm_keys_per_caller });
            }
        }
        cases
    }
}
