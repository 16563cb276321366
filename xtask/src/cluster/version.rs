//! The Cassandra versions under test, and the JARs and Java runtime that each one needs.

use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::maven::{self, Artifact};
use crate::tools::{self, Tool};
use crate::{conda, paths};

/// A Cassandra release series.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    clap::ValueEnum,
)]
pub(crate) enum Version {
    #[value(name = "3.11")]
    V3_11,
    #[value(name = "4.0")]
    V4_0,
    #[value(name = "4.1")]
    V4_1,
    #[default]
    #[value(name = "5.0")]
    V5_0,
    #[value(name = "6.0")]
    V6_0,
}

/// The programs that run a node.
pub(super) struct Installation {
    pub(super) java: PathBuf,
    /// The directory of Cassandra's JARs.
    pub(super) jars: PathBuf,
}

impl Version {
    /// Returns the pinned release. That of the default series must match `docker-compose.yml`.
    pub(crate) const fn release(self) -> &'static str {
        match self {
            Self::V3_11 => "3.11.19",
            Self::V4_0 => "4.0.18",
            Self::V4_1 => "4.1.10",
            Self::V5_0 => "5.0.9",
            Self::V6_0 => "6.0-alpha2",
        }
    }

    /// Downloads the JARs and the Java runtime, unless they are already present.
    pub(super) fn install(self) -> anyhow::Result<Installation> {
        tools::require(&[Tool::Java17, Tool::Maven])?;
        let dir = paths::cluster_dir();
        let java = match self {
            Self::V3_11 => conda::install(&dir, &["openjdk=8"])?.join("bin/java"),
            Self::V4_0 | Self::V4_1 => conda::install(&dir, &["openjdk=11"])?.join("bin/java"),
            Self::V5_0 | Self::V6_0 => tools::java17()?,
        };
        let artifact =
            |name| Artifact { group: "org.apache.cassandra", name, version: self.release() };
        let mut artifacts = vec![artifact("cassandra-all")];
        if self == Self::V3_11 {
            // The server loads these classes even if Thrift is disabled.
            artifacts.push(artifact("cassandra-thrift"));
        }
        Ok(Installation { java, jars: maven::fetch(&dir, &artifacts)? })
    }
}

/// Formats the series, such as `4.1`.
impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(clap::ValueEnum::to_possible_value(self).ok_or(fmt::Error)?.get_name())
    }
}
