//! Topology changes: nodes that join a running cluster and stream their data from it.

use anyhow::ensure;

use super::{BackendKind, ClusterSpec, Fault, current_spec, fault, node_files, start};

/// Adds a node, and waits until the cluster is ready.
pub(super) fn add() -> anyhow::Result<()> {
    let spec = ClusterSpec { nodes: 4, ..three_local_nodes()? };
    node_files::create_joining(&spec, spec.nodes, None)?;
    spec.save()?;
    start(spec.nodes)
}

/// Replaces a running node by an empty one at its address, and waits until the cluster is ready.
pub(super) fn replace(node: u8) -> anyhow::Result<()> {
    let spec = three_local_nodes()?;
    fault(node, Fault::Kill)?;
    let option = format!("-Dcassandra.replace_address_first_boot={}", spec.address(node));
    node_files::create_joining(&spec, node, Some(option))?;
    start(node)
}

/// Returns the running cluster. In any other, tokens, datacenters or certificates would not fit.
fn three_local_nodes() -> anyhow::Result<ClusterSpec> {
    let spec = current_spec()?;
    ensure!(
        spec.kind == BackendKind::Maven && spec.nodes == 3 && spec.datacenters == 1 && !spec.tls,
        "this needs three local nodes in one datacenter, without TLS; \
         run `cargo xtask cluster up --backend maven`"
    );
    Ok(spec)
}
