//! The products that implement CQL, and whether they are supported.

use std::fmt;

/// A database or service that implements CQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Product {
    /// Apache Cassandra, or a server that cannot be distinguished from it.
    Cassandra,
    /// ScyllaDB.
    ScyllaDb,
    /// DSE, a commercial distribution of Cassandra.
    Dse,
    /// The Astra service.
    Astra,
    /// A proxy that is usually in front of Astra.
    CqlProxy,
    /// The YCQL API of Yugabyte's database.
    YugabyteDb,
    /// Amazon Keyspaces.
    AmazonKeyspaces,
    /// Azure Cosmos DB for Apache Cassandra.
    CosmosDb,
}

/// Whether a [`Product`] can store sequences.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Support {
    /// The protocol was designed for the product.
    Supported,
    /// The product may work. Contains the warning to show.
    Untested(String),
    /// The product cannot run the protocol. Contains the error message.
    Unsupported(String),
}

impl Product {
    /// Recognizes a managed service by the host name of its endpoint.
    pub fn from_host(host: &str) -> Option<Self> {
        let host = host.trim_end_matches('.').to_ascii_lowercase();
        let labels: Vec<_> = host.split('.').collect();
        match labels[..] {
            ["cassandra" | "cassandra-fips", _, "amazonaws", "com"]
            | ["cassandra" | "cassandra-fips", _, "api", "aws"]
            | ["cassandra", _, "amazonaws", "com", "cn"]
            | [.., "cassandra", _, "vpce", "amazonaws", "com"] => Some(Self::AmazonKeyspaces),
            [.., "cassandra", "cosmos" | "cosmosdb", "azure", "com" | "cn" | "us"] => {
                Some(Self::CosmosDb)
            }
            [.., "db", "astra", "datastax", "com"] => Some(Self::Astra),
            _ => None,
        }
    }

    /// Returns the service that reports this cluster name.
    pub fn from_cluster_name(name: &str) -> Option<Self> {
        match name {
            "Amazon Keyspaces" => Some(Self::AmazonKeyspaces),
            "CosmosProd" => Some(Self::CosmosDb),
            "cndb" => Some(Self::Astra),
            "cql-proxy" => Some(Self::CqlProxy),
            _ => None,
        }
    }

    /// Returns whether the product is supported, and why not.
    pub fn support(self) -> Support {
        let unsupported = |why| Support::Unsupported(format!("{self} is not supported: {why}"));
        let untested = |why| {
            Support::Untested(format!("{self} is untested and may issue duplicate IDs: {why}"))
        };

        match self {
            Self::Cassandra | Self::ScyllaDb => Support::Supported,
            Self::Dse => untested("its commit log and Paxos settings cannot be checked"),
            Self::Astra => untested("its replicas and durability settings cannot be checked"),
            Self::CqlProxy => untested(
                "it hides the replicas of the server behind it, such as DataStax Astra, and can \
                 override consistency levels",
            ),
            Self::YugabyteDb => untested(
                "by default it acknowledges writes before they are on disk; prefer its SQL \
                 sequences",
            ),
            Self::AmazonKeyspaces => unsupported(
                "it rejects the consistency levels SERIAL, QUORUM and ALL, and weaker levels can \
                 cause duplicate IDs",
            ),
            Self::CosmosDb => unsupported(
                "it rejects the required table options and token range queries, and has no \
                 lightweight transactions across write regions",
            ),
        }
    }

    /// Returns whether the product is Cassandra or a self-managed distribution of it.
    pub fn is_cassandra_based(self) -> bool {
        matches!(self, Self::Cassandra | Self::Dse)
    }

    /// Returns the name of a node's configuration file.
    pub fn config_file(self) -> &'static str {
        if self == Self::ScyllaDb { "scylla.yaml" } else { "cassandra.yaml" }
    }

    /// Returns the table option that determines how long Paxos state is kept.
    pub fn paxos_grace_option(self) -> &'static str {
        if self == Self::ScyllaDb { "paxos_grace_seconds" } else { "gc_grace_seconds" }
    }
}

impl fmt::Display for Product {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Cassandra => "Cassandra",
            Self::ScyllaDb => "ScyllaDB",
            Self::Dse => "DataStax Enterprise",
            Self::Astra => "DataStax Astra",
            Self::CqlProxy => "cql-proxy",
            Self::YugabyteDb => "YugabyteDB",
            Self::AmazonKeyspaces => "Amazon Keyspaces",
            Self::CosmosDb => "Azure Cosmos DB",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn services_are_recognized_by_host_name() {
        for (host, product) in [
            ("cassandra.us-east-1.amazonaws.com", Product::AmazonKeyspaces),
            ("Cassandra-FIPS.us-gov-west-1.amazonaws.com.", Product::AmazonKeyspaces),
            ("cassandra.cn-north-1.amazonaws.com.cn", Product::AmazonKeyspaces),
            ("cassandra.eu-west-1.api.aws", Product::AmazonKeyspaces),
            ("vpce-1.cassandra.us-east-1.vpce.amazonaws.com", Product::AmazonKeyspaces),
            ("shop.cassandra.cosmos.azure.com", Product::CosmosDb),
            ("shop.cassandra.cosmosdb.azure.com", Product::CosmosDb),
            ("1234-us-east1.db.astra.datastax.com", Product::Astra),
        ] {
            assert_eq!(Product::from_host(host), Some(product), "{host}");
        }
    }

    #[test]
    fn self_managed_hosts_are_not_services() {
        for host in [
            "",
            "cassandra",
            "cassandra.default.svc.cluster.local",
            "ec2-192-0-2-1.compute-1.amazonaws.com",
            "cassandra-1.elb.us-east-1.amazonaws.com",
            "cassandra.westus.cloudapp.azure.com",
            "cassandra.us-east-1.amazonaws.com.example.org",
        ] {
            assert_eq!(Product::from_host(host), None, "{host}");
        }
    }
}
