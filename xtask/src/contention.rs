//! `cargo xtask contention`: many clients on one row, this library against the loop that one writes first.

use std::time::Duration;

use crate::cluster::{Shape, With};
use crate::interrupt;
use crate::test::live::{Cluster, Place};
use crate::test::step::{Step, cargo};

/// A cold release build included.
const LIMIT: Duration = Duration::from_secs(60 * 60);

#[derive(clap::Args)]
#[command(after_help = "\
It is `lseq bench --mode naive,reserve --processes --block 1` on a release build; docs/benchmarking.md explains the table.
It runs on a three-node cluster, started and stopped here, or on the one that LSEQ_TEST_CASSANDRA names, where a keyspace
`contention` stays behind.")]
pub(crate) struct Options {
    /// How many client processes reserve at once; several numbers are measured one by one
    #[arg(long, default_value = "1,32")]
    clients: String,
    /// How long a turn counts, in seconds
    #[arg(long, default_value_t = 20)]
    seconds: u32,
    /// How many turns each side has
    #[arg(long, default_value_t = 3)]
    turns: u32,
    #[command(flatten)]
    with: With,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let (contact_points, _cluster) = match Place::find(&options.with)? {
        Place::Given(given) => (given, None),
        Place::Own(kind, network) => {
            let shape = Shape::plain(kind, network, 3);
            let cluster = Cluster::up(&shape, false)?;
            (shape.contact_points(), Some(cluster))
        }
    };
    let store = format!("cassandra://{contact_points}/contention");
    let lseq = |name, arguments: &[&str]| {
        let mut command =
            cargo(&["run", "--release", "--package", "lamport-seq-cli", "--locked", "--"]);
        command.args(["--store", &store]).args(arguments);
        Step { name, command, before: "", limit: LIMIT }.run()
    };
    lseq("keyspace", &["init", "--rf", "3"])?;
    let (seconds, turns) = (format!("{}s", options.seconds), options.turns.to_string());
    let what = ["bench", "--mode", "naive,reserve", "--processes", "--block", "1"];
    let how = ["--clients", &options.clients, "--duration", &seconds, "--repeat", &turns];
    lseq("contention", &[&what[..], &how].concat())
}
