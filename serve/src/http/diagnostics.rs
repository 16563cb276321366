//! A cached `lseq doctor` report for the status page.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::concurrent::spawn;
use lamport_seq::__private::lock;
use lamport_seq_doctor::{Options, Report, examine};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::shared::Shared;

/// How long a report is cached. Producing one queries every node.
const CACHE_TTL: Duration = Duration::from_secs(600);

/// The latest report, refreshed in the background.
#[derive(Clone)]
pub(super) struct Diagnostics {
    shared: Shared,
    cached: Arc<Mutex<Cached>>,
}

#[derive(Default)]
struct Cached {
    started: Option<Instant>,
    report: Option<(Instant, Report)>,
}

impl Diagnostics {
    pub(super) fn new(shared: Shared) -> Self {
        Self { shared, cached: Arc::default() }
    }

    /// Returns the cached report, or `null` if there is none yet. Starts a refresh if it is stale.
    pub(super) fn render(&self) -> Value {
        let mut last = lock(&self.cached);
        if last.started.is_none_or(|started| started.elapsed() >= CACHE_TTL) {
            last.started = Some(Instant::now());
            let this = self.clone();
            spawn(async move {
                this.shared.ids.tasks().run_once("diagnostics", Box::pin(this.examine())).await;
            });
        }
        last.report.as_ref().map_or(Value::Null, |(at, report)| {
            json!({
                "seconds_ago": at.elapsed().as_secs(),
                "verdict": report.verdict().to_string(),
                "findings": report.findings,
            })
        })
    }

    async fn examine(&self) {
        let Shared { ids, config, .. } = &self.shared;
        match examine(ids.store(), Options::default()).await {
            Ok(mut report) => {
                report.accept(&config.accepted_findings);
                lock(&self.cached).report = Some((Instant::now(), report));
            }
            Err(error) => tracing::warn!(%error, "store diagnostics failed"),
        }
    }
}
