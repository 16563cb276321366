//! Network partitions between nodes or datacenters, using nftables.

use std::net::IpAddr;
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;

use crate::cluster::{CQL_PORT, ClusterSpec, Network, STORAGE_PORT};
use crate::exec;
use crate::interrupt::CleanupGuard;
use crate::tools::{self, Tool};

const TIMEOUT: Duration = Duration::from_secs(20);

/// An active partition. Its rules are in a dedicated nftables table that is deleted on drop.
pub(crate) struct Partition {
    table: String,
}

impl Partition {
    /// Checks that nftables is usable, and removes rules left by a killed run.
    pub(crate) fn prepare(network: Network) -> anyhow::Result<()> {
        tools::require(&[Tool::Nftables])?;
        let partition = Self { table: table(network) };
        partition
            .nft(&["add", "table", "inet", &partition.table])
            .context("partitions require root and nftables support in the kernel")
    }

    /// Drops a node's incoming internode traffic. Its outgoing messages still arrive, so writes
    /// that it coordinates may be applied without it learning the outcome.
    pub(crate) fn node(network: Network, address: IpAddr) -> anyhow::Result<Self> {
        let rule = format!("ip daddr {address} tcp dport {STORAGE_PORT} counter drop");
        Self::rules(network, "input", &[rule])
    }

    /// Separates two single-node datacenters. Processes of `users[0]` can reach only node 1, and
    /// those of `users[1]` only node 2.
    pub(crate) fn datacenters(spec: &ClusterSpec, users: [u32; 2]) -> anyhow::Result<Self> {
        let clients = |user: u32, node: u8| {
            let address = spec.address(node);
            format!("meta skuid {user} ip daddr {address} tcp dport {CQL_PORT} counter drop")
        };
        let nodes = spec.numbers().map(|node| {
            format!("ip daddr {} tcp dport {STORAGE_PORT} counter drop", spec.address(node))
        });
        let rules: Vec<_> = nodes.chain([clients(users[0], 2), clients(users[1], 1)]).collect();
        // Only outgoing packets can be matched by user ID.
        Self::rules(spec.network, "output", &rules)
    }

    fn rules(network: Network, hook: &str, rules: &[String]) -> anyhow::Result<Self> {
        let partition = Self { table: table(network) };
        let table = &partition.table;
        let chain = format!("{hook} {{ type filter hook {hook} priority 0; }}");
        let chain = [format!("add table inet {table}; add chain inet {table} {chain}")];
        let rules = rules.iter().map(|rule| format!("add rule inet {table} {hook} {rule}"));
        partition.nft(&[&chain.into_iter().chain(rules).collect::<Vec<_>>().join("; ")])?;
        Ok(partition)
    }

    /// Returns the number of packets dropped so far.
    pub(crate) fn dropped(&self) -> anyhow::Result<u64> {
        let text = exec::capture(
            Command::new("nft").args(["list", "table", "inet", &self.table]),
            TIMEOUT,
        )?;
        let (_, count) = text.split_once("counter packets ").context("nftables rule not found")?;
        Ok(count.split_whitespace().next().unwrap_or_default().parse()?)
    }

    fn nft(&self, arguments: &[&str]) -> anyhow::Result<()> {
        exec::run(Command::new("nft").args(arguments), TIMEOUT)
            .with_context(|| format!("cannot update nftables table {}", self.table))
    }
}

impl Drop for Partition {
    fn drop(&mut self) {
        let _cleaning = CleanupGuard::start();
        if let Err(error) = self.nft(&["delete", "table", "inet", &self.table]) {
            crate::out::note(format_args!("error: nodes may still be partitioned: {error:#}"));
        }
    }
}

fn table(network: Network) -> String {
    format!("lseq_soak_{}", network.to_string().replace('.', "_"))
}
