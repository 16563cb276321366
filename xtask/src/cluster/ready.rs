//! Readiness checks: every running node serves CQL, has the required settings and sees its peers.

use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};

use anyhow::{Context as _, bail, ensure};

use super::backend::Backend;
use super::cql::{Connection, Consistency};
use super::settings;
use super::spec::ClusterSpec;
use super::version::Version;
use crate::interrupt;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A readiness failure that waiting longer will not fix.
#[derive(Debug, thiserror::Error)]
#[error("node {node}: {why}")]
pub(crate) struct NotReady {
    pub(crate) node: u8,
    why: String,
}

/// Waits until all `nodes` are ready. The error names the node that failed.
pub(crate) fn wait(
    backend: &dyn Backend,
    spec: &ClusterSpec,
    nodes: &[u8],
    timeout: Duration,
) -> anyhow::Result<()> {
    let deadline = Instant::now() + timeout;
    loop {
        interrupt::check()?;
        for &node in nodes {
            if !backend.node_state(node)?.is_running() {
                bail!(NotReady { node, why: "has exited or is paused".to_owned() });
            }
        }
        match check(spec, nodes) {
            Ok(()) => return Ok(()),
            Err((node, error)) if Instant::now() >= deadline => {
                let why = format!("not ready after {} s: {error:#}", timeout.as_secs());
                bail!(NotReady { node, why });
            }
            Err((_, error)) if error.is::<NotReady>() => return Err(error),
            Err(_) => sleep(POLL_INTERVAL),
        }
    }
}

/// Checks every node once.
fn check(spec: &ClusterSpec, nodes: &[u8]) -> Result<(), (u8, anyhow::Error)> {
    let mut schemas = BTreeMap::new();
    for &node in nodes {
        let (release, schema) =
            check_node(spec, node, nodes.len()).map_err(|error| (node, error))?;
        // During an upgrade, each release computes its own schema version.
        if schemas.insert(release, schema.clone()).is_some_and(|other| other != schema) {
            return Err((node, anyhow::anyhow!("schema version differs from the other nodes")));
        }
    }
    Ok(())
}

/// Verifies the required settings on every node and returns a description for each node.
pub(crate) fn verified_settings(spec: &ClusterSpec) -> anyhow::Result<Vec<String>> {
    let describe = |node: u8| -> anyhow::Result<String> {
        check_settings(&Connection::open(spec, node)?, spec, node)?;
        let settings = settings::required(spec.version, spec.stock).into_iter();
        let settings: Vec<_> = settings.map(|(name, value)| format!("{name} = {value}")).collect();
        let caveat = if reports_settings(spec) { "" } else { " (not verified)" };
        Ok(format!("node {node}: {}{caveat}", settings.join(", ")))
    };
    spec.numbers().map(describe).collect()
}

/// Returns whether `node` can reach another node. Fails if `node` itself is unreachable.
pub(crate) fn reaches_another(spec: &ClusterSpec, node: u8) -> anyhow::Result<bool> {
    Ok(Connection::open(spec, node)?.run(PROBE_QUERY, Consistency::Two).is_ok())
}

/// Returns a node's current time.
pub(crate) fn clock_of(spec: &ClusterSpec, node: u8) -> anyhow::Result<SystemTime> {
    let query = "SELECT tounixtimestamp(currenttimestamp()) FROM system.local";
    let millis: i64 = Connection::open(spec, node)?.value(query, Consistency::One)?;
    Ok(SystemTime::UNIX_EPOCH + Duration::from_millis(millis.try_into()?))
}

/// Returns how far the latest write time of `column` is ahead of the host's clock.
pub(crate) fn written_ahead(
    spec: &ClusterSpec,
    table: &str,
    column: &str,
) -> anyhow::Result<Duration> {
    let query = format!("SELECT max(WRITETIME({column})) FROM {table}");
    let micros: Option<i64> = Connection::open(spec, 1)?.value(&query, Consistency::Two)?;
    let latest = SystemTime::UNIX_EPOCH + Duration::from_micros(micros.unwrap_or(0).try_into()?);
    Ok(latest.duration_since(SystemTime::now()).unwrap_or_default())
}

/// Reads an empty table that is replicated to every node, to test a consistency level.
const PROBE_QUERY: &str = "SELECT view_name FROM system_distributed.view_build_status";

/// Checks that `node` sees `running` live nodes, and returns its release and schema version.
fn check_node(spec: &ClusterSpec, node: u8, running: usize) -> anyhow::Result<(String, String)> {
    let connection = Connection::open(spec, node)?;
    let peers: i64 = connection.value("SELECT count(*) FROM system.peers", Consistency::One)?;
    let others = i64::from(spec.nodes) - 1;
    ensure!(peers == others, "knows {peers} of {others} peers");
    let level = match running {
        1 => Consistency::One,
        2 => Consistency::Two,
        running if running == usize::from(spec.nodes) => Consistency::All,
        _ => Consistency::Three,
    };
    connection.run(PROBE_QUERY, level).with_context(|| format!("cannot reach {running} nodes"))?;
    check_settings(&connection, spec, node)?;
    let schema = "SELECT CAST(schema_version AS text) FROM system.local";
    Ok((release_of(&connection)?, connection.value(schema, Consistency::One)?))
}

/// Returns the Cassandra release that a node runs.
pub(super) fn release_of(connection: &Connection) -> anyhow::Result<String> {
    connection.value("SELECT release_version FROM system.local", Consistency::One)
}

/// Returns whether the nodes have `system_views.settings`.
fn reports_settings(spec: &ClusterSpec) -> bool {
    spec.version >= Version::V4_0
}

fn check_settings(connection: &Connection, spec: &ClusterSpec, node: u8) -> anyhow::Result<()> {
    if !reports_settings(spec) {
        return Ok(());
    }
    for (name, wanted) in settings::required(spec.version, spec.stock) {
        let query = format!("SELECT value FROM system_views.settings WHERE name = '{name}'");
        let value: String = connection.value(&query, Consistency::One)?;
        if value != wanted {
            bail!(NotReady { node, why: format!("{name} is `{value}`, expected `{wanted}`") });
        }
    }
    Ok(())
}
