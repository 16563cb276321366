//! The checks: pure functions from [`Facts`] to findings.
//!
//! A check returns a `Draft` for each problem, which later gets the check's ID and level. A draft
//! can instead have the level `Advice` or `Unseen`. An empty list means that the check has passed.
//!
//! `?` ends a check early. For example, `applicable(facts.cluster.as_ref())?` skips it for a SQLite
//! store, and `facts.rows.as_ref()?` reports it as unseen if the rows are unreadable.

mod columns;
mod commit_log;
pub(crate) mod exhaustion;
mod forwarding;
mod key_data;
mod keyspace;
mod losses;
mod nodes;
mod paxos;
mod privileges;
mod protection;
mod repairs;
mod replicas;
mod rows;
mod servers;
mod settings;
mod skipping;
pub(crate) mod spellings;
#[cfg(test)]
mod tests;
mod volumes;

use self::commit_log::COMMITLOG_PERIODIC;
use self::forwarding::READ_BALANCING;
pub(crate) use self::losses::DATA_AHEAD;
use self::paxos::PAXOS_STATE;
pub(crate) use self::replicas::lagging_replicas;
pub(crate) use self::servers::UNTESTED_SERVER;
use self::settings::PAXOS_V1;
pub(crate) use self::settings::{READ as SETTINGS, TABLETS_MODE};
use crate::facts::{Cluster, Facts, Unreadable};
use crate::finding::{Draft, Finding, Level};

/// The rules by which the cluster's operator changes the nodes or the replication.
const CLUSTER_GUIDE: &str = "docs/guides/operations.md#changing-the-cluster";

/// The findings of a check; empty if it passed.
type CheckResult = Result<Vec<Draft>, SkipReason>;

/// The reason a check did not run.
enum SkipReason {
    /// The check does not apply to this store.
    NotApplicable,
    /// The check's input could not be read.
    Unreadable(Unreadable),
}

impl From<&Unreadable> for SkipReason {
    fn from(unreadable: &Unreadable) -> Self {
        Self::Unreadable(unreadable.clone())
    }
}

/// Skips the check as not applicable if `input` is `None`.
fn applicable<T>(input: Option<T>) -> Result<T, SkipReason> {
    input.ok_or(SkipReason::NotApplicable)
}

/// Skips the check as not applicable unless the store is a cluster that meets `condition`.
fn cluster_if(facts: &Facts, condition: fn(&Cluster) -> bool) -> Result<&Cluster, SkipReason> {
    applicable(facts.cluster.as_ref().filter(|cluster| condition(cluster)))
}

pub(crate) struct Check {
    pub(crate) id: &'static str,
    /// The default severity of the check's findings.
    pub(crate) level: Level,
    evaluate: fn(&Facts) -> CheckResult,
}

impl Check {
    /// Runs the check. Returns `None` if it does not apply to this store.
    pub(crate) fn run(&self, facts: &Facts) -> Option<Vec<Finding>> {
        if facts.has_claims() && protection::UNNECESSARY.contains(&self.id) {
            return None;
        }

        let found = match (self.evaluate)(facts) {
            Ok(found) => found,
            Err(SkipReason::Unreadable(unreadable)) => vec![Draft::unreadable(&unreadable)],
            Err(SkipReason::NotApplicable) => return None,
        };

        let mut found: Vec<_> =
            found.into_iter().map(|draft| draft.finding(self.id, self.level)).collect();
        if facts.has_claims() {
            found.iter_mut().for_each(protection::lower_if_covered);
        }
        Some(found)
    }
}

const fn danger(id: &'static str, evaluate: fn(&Facts) -> CheckResult) -> Check {
    Check { id, level: Level::Danger, evaluate }
}

const fn outage(id: &'static str, evaluate: fn(&Facts) -> CheckResult) -> Check {
    Check { id, level: Level::Outage, evaluate }
}

const fn advice(id: &'static str, evaluate: fn(&Facts) -> CheckResult) -> Check {
    Check { id, level: Level::Advice, evaluate }
}

/// All checks, in report order within each level.
pub(crate) const CHECKS: [Check; 53] = [
    danger(UNTESTED_SERVER, servers::untested_server),
    danger("two-histories", replicas::two_histories),
    danger("rolled-back", losses::lost_writes),
    danger("independent-behind", protection::independent_behind),
    danger(DATA_AHEAD, losses::data_ahead),
    danger("replica-behind", replicas::replica_behind),
    danger("plain-write", replicas::plain_write),
    danger("local-serial", replicas::local_serial),
    danger(COMMITLOG_PERIODIC, commit_log::commitlog_periodic),
    danger("disk-errors-ignored", settings::disk_errors_ignored),
    danger("paxos-lax-reads", settings::paxos_lax_reads),
    danger("paxos-repair-off", settings::paxos_repair_off),
    danger("one-replica", keyspace::one_replica),
    danger("durable-writes", keyspace::durable_writes),
    danger("short-memory", keyspace::short_memory),
    danger("faulty-version", nodes::faulty_version),
    danger("key-spellings", spellings::key_spellings),
    outage("damaged-file", rows::damaged_file),
    outage("missing-row", rows::missing_row),
    outage("corrupt-row", rows::corrupt_row),
    outage("unborn-row", rows::unborn_row),
    outage("expiring-row", replicas::expiring_row),
    outage("future-write", rows::future_write),
    outage("exhaustion", exhaustion::exhaustion),
    outage("column-names", columns::column_names),
    outage("narrow-column", columns::narrow_column),
    outage("keys-refused", skipping::keys_refused),
    outage("watermark-unavailable", losses::watermark_unavailable),
    outage("watermark-space", volumes::watermark_space),
    outage("node-away", nodes::node_away),
    outage("clocks", nodes::clocks),
    outage("two-replicas", keyspace::two_replicas),
    outage("too-few-nodes", keyspace::too_few_nodes),
    outage("login-replicas", keyspace::login_replicas),
    outage("tablets", servers::tablets),
    outage("accord-table", servers::accord_table),
    outage("consistency-refused", settings::consistency_refused),
    advice("moved", losses::moved),
    advice("repair-old", repairs::repair_old),
    advice(PAXOS_V1, settings::paxos_v1),
    advice("vnode-topology", servers::vnode_topology),
    advice("tablet-migration", servers::tablet_migration),
    advice(READ_BALANCING, forwarding::read_balancing),
    advice(PAXOS_STATE, paxos::paxos_state),
    advice("two-datacenters", keyspace::two_datacenters),
    advice("simple-strategy", keyspace::simple_strategy),
    advice("mixed-versions", nodes::mixed_versions),
    advice("slow-server", settings::slow_server),
    advice("superuser", privileges::superuser),
    advice("wide-rights", privileges::wide_rights),
    advice("other-writers", privileges::other_writers),
    advice("password-in-clear", privileges::password_in_clear),
    advice("old-spellings", spellings::old_spellings),
];

/// Pairs of checks. The first can miss a fault while the second has a finding.
pub(crate) const PREREQUISITES: [(&str, &str); 3] = [
    ("two-histories", READ_BALANCING),
    ("replica-behind", READ_BALANCING),
    ("plain-write", PAXOS_STATE),
];

/// The checks that apply to a cluster that has no sequences yet.
pub(crate) const BEFORE_USE: [&str; 9] = [
    COMMITLOG_PERIODIC,
    PAXOS_V1,
    "paxos-lax-reads",
    "one-replica",
    "two-replicas",
    "too-few-nodes",
    "durable-writes",
    "simple-strategy",
    "vnode-topology",
];

/// Returns the IDs of all checks, as used in [`Finding::id`].
pub fn ids() -> impl Iterator<Item = &'static str> {
    CHECKS.iter().map(|check| check.id)
}
