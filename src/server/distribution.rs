//! Vnodes and tablets, and how each is repaired.

/// How a keyspace's data is distributed among the nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Distribution {
    /// By the token ring, as always on Cassandra.
    Vnodes,
    /// By ScyllaDB's tablets.
    Tablets,
}

impl Distribution {
    /// Returns the command for a full repair of `keyspace`.
    pub fn repair_command(self, keyspace: &str) -> String {
        match self {
            Self::Vnodes => format!("nodetool repair --full {keyspace}"),
            Self::Tablets => format!("nodetool cluster repair --incremental-mode full {keyspace}"),
        }
    }

    /// Returns where the command must run to repair the whole keyspace.
    pub fn repair_nodes(self) -> &'static str {
        match self {
            Self::Vnodes => "every node",
            Self::Tablets => "one node",
        }
    }
}

/// Returns the repair command and where to run it. Covers both cases if `distribution` is unknown.
pub fn repair_instruction(keyspace: &str, distribution: Option<Distribution>) -> String {
    let instruction = |distribution: Distribution| {
        format!("`{}` on {}", distribution.repair_command(keyspace), distribution.repair_nodes())
    };
    if let Some(distribution) = distribution {
        return instruction(distribution);
    }
    let [vnodes, tablets] = [Distribution::Vnodes, Distribution::Tablets].map(instruction);
    format!("{vnodes} (with ScyllaDB tablets, {tablets})")
}
