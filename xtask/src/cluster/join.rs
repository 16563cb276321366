//! Topology changes: nodes that join or leave a running cluster.

use anyhow::ensure;

use super::{
    BackendKind, ClusterSpec, Fault, NodeState, current_spec, fault, node_files, running, start,
    wait_until_ready,
};

/// Adds a node, and waits until the cluster is ready.
pub(super) fn add(new_datacenter: bool) -> anyhow::Result<()> {
    let spec = ClusterSpec { nodes: 4, ..local_cluster(3)? };
    node_files::create_joining(&spec, spec.nodes, None)?;
    if new_datacenter {
        node_files::set_datacenter(spec.nodes, "dc2")?;
    }
    spec.save()?;
    start(spec.nodes)
}

/// Removes the node that [`add`] has added, and waits until the cluster is ready.
pub(super) fn decommission() -> anyhow::Result<()> {
    let spec = local_cluster(4)?;
    running(spec.nodes)?.nodetool(&spec, spec.nodes, &["decommission".to_owned()])?;
    // The process keeps running after its node has left the ring.
    fault(spec.nodes, Fault::Kill)?;

    let spec = ClusterSpec { nodes: 3, ..spec };
    spec.save()?;
    wait_until_ready(&spec)
}

/// Replaces a node by an empty one at its address, and waits until the cluster is ready.
pub(super) fn replace(node: u8) -> anyhow::Result<()> {
    let spec = local_cluster(3)?;
    if running(node)?.node_state(node)? != NodeState::Dead {
        fault(node, Fault::Kill)?;
    }
    let option = format!("-Dcassandra.replace_address_first_boot={}", spec.address(node));
    node_files::create_joining(&spec, node, Some(option))?;
    start(node)
}

/// Returns the running cluster. In any other, tokens, datacenters or certificates would not fit.
fn local_cluster(nodes: u8) -> anyhow::Result<ClusterSpec> {
    let spec = current_spec()?;
    ensure!(
        spec.kind == BackendKind::Maven
            && spec.nodes == nodes
            && spec.datacenters == 1
            && !spec.tls,
        "this needs {nodes} local nodes in one datacenter, without TLS; \
         `cargo xtask cluster up --backend maven` starts three, and `cluster add` a fourth"
    );
    Ok(spec)
}
