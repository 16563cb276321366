//! Compares the data scan of `lseq doctor` with `SELECT max(id)` on a running cluster.

use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::value_parser;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::response::PagingState;
use scylla::statement::Statement;
use scylla::statement::batch::{Batch, BatchType};

use crate::{exec, interrupt, out};

const BATCH_ROWS: u16 = 500;
const TIMEOUT: Duration = Duration::from_secs(600);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The lseq binary to measure
    #[arg(long, value_name = "FILE")]
    lseq: PathBuf,
    /// The contact points of a test cluster, in which a temporary keyspace is created
    #[arg(long, env = "LSEQ_TEST_CASSANDRA")]
    hosts: String,
    /// The table sizes, in ascending order
    #[arg(long, value_delimiter = ',', default_value = "200000,2000000")]
    #[arg(value_parser = value_parser!(i64).range(1..=1_000_000_000))]
    rows: Vec<i64>,
    /// The number of rows in each partition
    #[arg(long, default_value_t = 100, value_parser = value_parser!(i64).range(1..))]
    partition_rows: i64,
    /// The number of measurements at each size
    #[arg(long, default_value_t = 3)]
    runs: u32,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    ensure!(options.rows.is_sorted(), "--rows must be in ascending order");
    interrupt::install()?;
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let session = SessionBuilder::new().known_nodes(options.hosts.split(',')).build().await?;
        let keyspace = format!("scan_bench_{:016x}", fastrand::u64(..));
        let cleanup = format!("DROP KEYSPACE IF EXISTS {keyspace}");
        let bench = Bench { options, session, keyspace };
        let measured = bench.measure().await;
        let dropped = bench.session.query_unpaged(cleanup.as_str(), ()).await;
        measured.and(dropped.map(drop).context(cleanup))
    })
}

struct Bench<'a> {
    options: &'a Options,
    session: Session,
    keyspace: String,
}

impl Bench<'_> {
    async fn measure(&self) -> anyhow::Result<()> {
        for arguments in ["init --rf 1", "create orders --start 2000000000"] {
            exec::capture(&mut self.timed_lseq(arguments), TIMEOUT)?;
        }
        let keyspace = &self.keyspace;
        let create = format!(
            "CREATE TABLE {keyspace}.orders (bucket bigint, id bigint, PRIMARY KEY (bucket, id))"
        );
        self.session.query_unpaged(create, ()).await?;

        out::result(format_args!(
            "| Rows | No scan | Default scan | `--scan-rate 0` | `SELECT max(id)` |"
        ));
        out::result(format_args!("|---|---|---|---|---|"));

        let scan = format!("--column orders={keyspace}.orders.id");
        let mut loaded = 0;
        for &rows in &self.options.rows {
            self.load(loaded + 1..=rows).await?;
            loaded = rows;

            let expected = format!(", IDs from 1 to {rows}\n");
            for _ in 0..self.options.runs {
                let cells = [
                    self.doctor("", " checks ")?,
                    self.doctor(&scan, &expected)?,
                    self.doctor(&format!("{scan} --scan-rate 0"), &expected)?,
                    self.select_max(rows).await?,
                ];
                out::result(format_args!("| {rows} | {} |", cells.join(" | ")));
            }
        }
        Ok(())
    }

    async fn load(&self, ids: RangeInclusive<i64>) -> anyhow::Result<()> {
        let insert = format!("INSERT INTO {}.orders (bucket, id) VALUES (?, ?)", self.keyspace);
        let insert = self.session.prepare(insert).await?;
        for first in ids.clone().step_by(BATCH_ROWS.into()) {
            interrupt::check()?;
            let rows: Vec<_> = (first..=*ids.end())
                .take(BATCH_ROWS.into())
                .map(|id| ((id - 1) / self.options.partition_rows, id))
                .collect();
            let statements = vec![insert.clone().into(); rows.len()];
            let batch = Batch::new_with_statements(BatchType::Unlogged, statements);
            self.session.batch(&batch, rows).await.context("cannot load the table")?;
        }
        Ok(())
    }

    /// Builds a command that ends its stderr with the peak resident set size in KiB.
    fn timed_lseq(&self, arguments: &str) -> Command {
        let store = format!("cassandra://{}/{}", self.options.hosts, self.keyspace);
        let mut command = Command::new("time");
        command.arg("--format=%M").arg(&self.options.lseq).env("LSEQ_WATERMARK_DIR", "off");
        command.args(["--store", &store, "--timeout", "2m"]).args(arguments.split_whitespace());
        command
    }

    /// Returns the time and peak memory of `lseq doctor`, whose report must contain `expected`.
    fn doctor(&self, flags: &str, expected: &str) -> anyhow::Result<String> {
        interrupt::check()?;
        let started = Instant::now();
        // The exit code is always 1, because the keyspace has a single replica.
        let output = self.timed_lseq(&format!("doctor {flags}")).output()?;
        let seconds = started.elapsed().as_secs_f64();
        let report = String::from_utf8(output.stdout)?;
        let stderr = String::from_utf8(output.stderr)?;
        ensure!(report.contains(expected), "expected {expected:?} in:\n{report}{stderr}");
        let kib: f64 = stderr.lines().last().context("GNU time printed nothing")?.parse()?;
        Ok(format!("{seconds:.1} s, {:.0} MiB", kib / 1024.0))
    }

    /// Returns the time of the aggregate query. A server timeout is a result, not an error.
    async fn select_max(&self, expected: i64) -> anyhow::Result<String> {
        let mut select = Statement::new(format!("SELECT max(id) FROM {}.orders", self.keyspace));
        select.set_request_timeout(Some(TIMEOUT));
        let started = Instant::now();
        // Paged, as in cqlsh, so that the coordinator also pages internally.
        let response = self.session.query_single_page(select, (), PagingState::start()).await;
        let seconds = started.elapsed().as_secs_f64();
        match response {
            Ok((result, _)) => {
                let (max,): (i64,) = result.into_rows_result()?.single_row()?;
                ensure!(max == expected, "SELECT max(id) returned {max} instead of {expected}");
                Ok(format!("{seconds:.1} s"))
            }
            Err(error) => Ok(format!("failed after {seconds:.1} s: {error}")),
        }
    }
}
