//! A test cluster's configuration, and the state file that records the running cluster.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::str::FromStr;

use anyhow::{Context as _, bail};
use serde::{Deserialize, Serialize};

use super::backend::BackendKind;
use super::version::Version;
use crate::paths;

/// The name and password of Cassandra's default superuser.
pub(crate) const SUPERUSER: &str = "cassandra";
pub(crate) const CQL_PORT: u16 = 9042;
/// The internode port.
pub(crate) const STORAGE_PORT: u16 = 7000;

/// The topology and security options of a test cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub(crate) struct ClusterSpec {
    pub(crate) kind: BackendKind,
    pub(crate) version: Version,
    pub(crate) nodes: u8,
    /// Nodes are assigned to this many datacenters, in order.
    pub(crate) datacenters: u8,
    /// Use Cassandra's default Paxos variant and commit log, which can lose writes in a crash.
    pub(crate) stock: bool,
    pub(crate) auth: bool,
    pub(crate) tls: bool,
    pub(crate) client_certs: bool,
    /// Whether each node's clock can be skewed while it runs.
    pub(crate) clocks: bool,
    /// Skips flushing schema changes, which halves their time. Nodes must then not be killed.
    pub(crate) skip_schema_flush: bool,
    pub(crate) network: Network,
}

/// The first three octets of the node addresses. Clusters on different networks can run at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Network([u8; 3]);

impl Network {
    /// The network that the documentation uses.
    pub(crate) const DEFAULT: Self = Self([127, 0, 0]);
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [a, b, c] = self.0;
        write!(f, "{a}.{b}.{c}")
    }
}

impl FromStr for Network {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        match format!("{text}.0").parse::<Ipv4Addr>().map(|address| address.octets()) {
            Ok([127, b, c, 0]) => Ok(Self([127, b, c])),
            _ => bail!("expected three octets of a loopback address, such as 127.0.1"),
        }
    }
}

impl ClusterSpec {
    /// Returns a cluster without authentication or TLS.
    pub(crate) fn plain(kind: BackendKind, network: Network, nodes: u8) -> Self {
        Self {
            kind,
            version: Version::default(),
            nodes,
            datacenters: 1,
            stock: false,
            auth: false,
            tls: false,
            client_certs: false,
            clocks: false,
            skip_schema_flush: false,
            network,
        }
    }

    /// Returns three nodes that require a password, TLS and a client certificate.
    pub(crate) fn secured(kind: BackendKind, network: Network) -> Self {
        Self { auth: true, tls: true, client_certs: true, ..Self::plain(kind, network, 3) }
    }

    /// Switches to `version`. Only the default version runs in Docker.
    pub(crate) fn with_version(self, version: Version) -> Self {
        let kind = if version == Version::default() { self.kind } else { BackendKind::Maven };
        Self { kind, version, ..self }
    }

    /// Returns the node numbers.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = u8> + use<> {
        1..=self.nodes
    }

    /// Returns a node's datacenter: `dc1`, `dc2`, ...
    pub(crate) fn datacenter(&self, node: u8) -> String {
        format!("dc{}", (node - 1) * self.datacenters / self.nodes + 1)
    }

    /// Returns a node's address, which is the same on both backends.
    pub(crate) fn address(&self, node: u8) -> IpAddr {
        let [a, b, c] = self.network.0;
        IpAddr::V4(Ipv4Addr::new(a, b, c, node))
    }

    /// Returns a node's JMX port on 127.0.0.1, which differs between nodes and networks.
    pub(crate) fn jmx_port(&self, node: u8) -> u16 {
        let [_, b, c] = self.network.0.map(u16::from);
        10_000 + (b * 256 + c) % 2000 * 10 + u16::from(node)
    }

    /// Returns all addresses in the format of `LSEQ_TEST_CASSANDRA`.
    pub(crate) fn contact_points(&self) -> String {
        let addresses = self.numbers().map(|node| self.address(node).to_string());
        addresses.collect::<Vec<_>>().join(",")
    }

    /// Writes the state file. Call this before starting nodes, so that a later command can clean up
    /// after a crash.
    pub(crate) fn save(&self) -> anyhow::Result<()> {
        std::fs::create_dir_all(paths::cluster_dir())?;
        paths::write_atomically(&file(), &serde_json::to_string(self)?)
    }

    /// Reads the state file, which exists while a cluster is running.
    pub(crate) fn load() -> anyhow::Result<Option<Self>> {
        let path = file();
        match std::fs::read_to_string(&path) {
            Ok(text) => {
                let spec = serde_json::from_str(&text);
                spec.map(Some).with_context(|| format!("cannot read {}", path.display()))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// Removes the state file after the cluster has stopped.
    pub(crate) fn forget() -> anyhow::Result<()> {
        match std::fs::remove_file(file()) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error.into()),
            _ => Ok(()),
        }
    }
}

impl fmt::Display for ClusterSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let s = if self.nodes == 1 { "" } else { "s" };
        write!(f, "Cassandra {}, {} node{s}", self.version.release(), self.nodes)?;
        if self.datacenters > 1 {
            write!(f, " in {} datacenters", self.datacenters)?;
        }
        for (is_on, word) in [
            (self.stock, "default durability"),
            (self.auth, "auth"),
            (self.tls, "TLS"),
            (self.client_certs, "client certificates"),
            (self.clocks, "adjustable clocks"),
            (self.skip_schema_flush, "no schema flush"),
        ] {
            if is_on {
                write!(f, ", {word}")?;
            }
        }
        write!(f, ", {:?}", self.kind)
    }
}

fn file() -> PathBuf {
    paths::cluster_dir().join("state")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_file_round_trips() {
        for kind in [BackendKind::Docker, BackendKind::Maven] {
            let network = "127.9.8".parse().unwrap();
            let spec = ClusterSpec {
                nodes: 2,
                datacenters: 2,
                clocks: true,
                skip_schema_flush: true,
                ..ClusterSpec::secured(kind, network)
            };
            let text = serde_json::to_string(&spec).unwrap();
            assert_eq!(serde_json::from_str::<ClusterSpec>(&text).unwrap(), spec);
        }
    }

    #[test]
    fn datacenters_share_the_nodes() {
        let spec = ClusterSpec {
            datacenters: 2,
            ..ClusterSpec::plain(BackendKind::Maven, Network::DEFAULT, 4)
        };
        let all: Vec<_> = spec.numbers().map(|node| spec.datacenter(node)).collect();
        assert_eq!(all, ["dc1", "dc1", "dc2", "dc2"]);
    }

    #[test]
    fn incomplete_state_file_is_rejected() {
        assert!(serde_json::from_str::<ClusterSpec>(r#"{"kind":"Maven","nodes":3}"#).is_err());
    }

    #[test]
    fn a_network_is_on_loopback() {
        assert_eq!("127.0.0".parse::<Network>().unwrap(), Network::DEFAULT);
        for bad in ["", "127", "127.0", "127.0.0.1", "10.0.0", "127.0.256", "127.0.x"] {
            assert!(bad.parse::<Network>().is_err(), "{bad}");
        }
    }
}
