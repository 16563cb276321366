//! The hosts whose evidence a recovery has or lacks.

use std::collections::BTreeSet;
use std::time::Duration;

use uuid::Uuid;

use super::{Input, RecoveryRun};
use crate::error::Error;
use crate::evidence::{FoundWatermark, Kind, WatermarkKind, refused};
use crate::recovery::records;
use crate::runtime::process;
use crate::values::SequenceName;

/// How many of a sequence's latest records are searched for hosts, on each of two days.
const RECORDS_PER_DAY: u32 = 1000;

/// A host that has run a client.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Host {
    /// The host's name and, if it has published, its watermark directory.
    pub name: String,
    /// The time since it published, or `None` if only the reservation records name it.
    pub published: Option<Duration>,
}

impl<I: Input> RecoveryRun<I> {
    /// Returns the hosts that have published since the last recovery, and then the others that the
    /// latest reservation records name. This host counts as having published just now.
    pub async fn hosts(&self) -> Result<Vec<Host>, Error> {
        let this = self.this_host();
        let mut hosts = Vec::new();
        for (name, entry) in self.list_entries(Kind::Host).await? {
            if entry.is_open && Some(&name) != this.as_ref() {
                hosts.push(Host { name: name.to_string(), published: Some(entry.age()) });
            }
        }
        if let Some(name) = this {
            hosts.push(Host { name: name.to_string(), published: Some(Duration::ZERO) });
        }

        for name in self.recorded_hosts().await? {
            if hosts.iter().all(|host| host_of(&host.name) != name) {
                hosts.push(Host { name, published: None });
            }
        }
        Ok(hosts)
    }

    /// Returns the name under which this host publishes, or `None` if it has no watermarks. A host
    /// that has lost its directory must not count as covered.
    pub fn this_host(&self) -> Option<SequenceName> {
        let plans = self.decision.sequences.iter().flat_map(|sequence| &sequence.plan);
        let mut watermarks = plans.flat_map(|plan| &plan.evidence.applicable);
        let FoundWatermark { origin, .. } =
            watermarks.find(|found| found.origin.kind == WatermarkKind::Host)?;

        let host = process::host();
        let names = [format!("{host} ({})", origin.location), host, "a host".to_owned()];
        names.into_iter().find_map(|name| SequenceName::new(name).ok())
    }

    pub(super) async fn announce_host(&self) -> Result<(), Error> {
        let Some(name) = self.this_host() else {
            // Only a directory that the operator has chosen is known to be the clients'.
            let origins = self.catalog.store.watermark_origins();
            if origins.iter().any(|at| at.kind != WatermarkKind::Store && at.is_required) {
                return Ok(());
            }
            let error = refused(
                "this host has no watermarks to publish",
                "pass the clients' --watermark-dir and --watermark-scope; if their directory is \
                     lost or they keep none, skip this host and recover with --incomplete",
            );
            return Err(self.catalog.store.refused(error));
        };

        // Unlike the watermarks, this write fails if the store's table cannot be written.
        self.catalog.open_entry(Kind::Host, &name, Uuid::nil()).await
    }

    pub(super) async fn close_hosts(&self) -> Result<(), Error> {
        match self.catalog.close_entries(Kind::Host).await {
            Err(Error::Refused { .. }) if !self.facts.unlisted.is_empty() => Ok(()),
            result => result,
        }
    }

    async fn recorded_hosts(&self) -> Result<BTreeSet<String>, Error> {
        let mut hosts = BTreeSet::new();
        for plan in self.decision.sequences.iter().flat_map(|sequence| &sequence.plan) {
            let records = records::recent(&self.catalog, &plan.evidence, RECORDS_PER_DAY).await?;
            hosts.extend(records.iter().map(|record| host_of(&record.client).to_owned()));
        }
        Ok(hosts)
    }
}

/// Returns `web-1` for `web-1 (process 4711, shop)`.
fn host_of(client: &str) -> &str {
    client.split_once(" (").map_or(client, |(host, _)| host)
}
