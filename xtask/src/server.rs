//! Runs `lseq serve` on free loopback ports.

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{ChildStdout, Command, Stdio};

use anyhow::Context as _;
use serde_json::Value;

use crate::exec::Group;

/// A running `lseq serve`, which is stopped on drop.
pub(crate) struct Server {
    /// The Redis, PostgreSQL and HTTP ports.
    pub(crate) ports: [u16; 3],
    pub(crate) group: Group,
    _stdout: BufReader<ChildStdout>,
}

impl Server {
    /// Starts `lseq serve` with extra `options`, writing its stderr to `log`.
    pub(crate) fn start(lseq: &mut Command, options: &[&str], log: &Path) -> anyhow::Result<Self> {
        lseq.args(["serve", "--json", "--linger", "1ms"]).args(options);
        lseq.args(["--redis=127.0.0.1:0", "--postgres=127.0.0.1:0", "--http=127.0.0.1:0"]);
        let mut group = Group::spawn(lseq.stdout(Stdio::piped()).stderr(File::create(log)?))?;
        let mut stdout = BufReader::new(group.child().stdout.take().context("no stdout")?);
        let mut ports = [0; 3];
        for port in &mut ports {
            *port = next_port(&mut stdout)
                .with_context(|| format!("the server did not start: see {}", log.display()))?;
        }
        Ok(Self { ports, group, _stdout: stdout })
    }

    /// Returns the process ID.
    pub(crate) fn id(&mut self) -> u32 {
        self.group.child().id()
    }
}

/// Reads the next listener announcement and returns its port.
pub(crate) fn next_port(stdout: &mut BufReader<ChildStdout>) -> anyhow::Result<u16> {
    let mut line = String::new();
    stdout.read_line(&mut line)?;
    let output: Value = serde_json::from_str(&line)?;
    let (_, port) =
        output["address"].as_str().and_then(|address| address.rsplit_once(':')).context(line)?;
    Ok(port.parse()?)
}
