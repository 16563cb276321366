//! Measures how the memory and speed of one server, and of a backup, a recovery and a move, depend
//! on the number of keys.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::value_parser;

use crate::server::Server;
use crate::{exec, interrupt, out, paths};

const TIMEOUT: Duration = Duration::from_secs(60);
const RECOVERY_TIMEOUT: Duration = Duration::from_hours(4);
/// The number of early keys that are used again at the end, after their eviction.
const REVISITED: u32 = 100;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The lseq binary to measure
    #[arg(long, value_name = "FILE")]
    lseq: PathBuf,
    /// Where to create the temporary stores; every key costs one fsync there
    #[arg(long, default_value_os_t = std::env::temp_dir())]
    dir: PathBuf,
    /// The numbers of keys, each measured with a new store and server
    #[arg(long, value_delimiter = ',', default_value = "100000,1000000")]
    #[arg(value_parser = value_parser!(u32).range(1..))]
    keys: Vec<u32>,
    /// Then measure `lseq backup`, `lseq recover` after a restore to before the first key, and
    /// `lseq move`; requires GNU time
    #[arg(long)]
    recover: bool,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    out::result(format_args!(
        "| Process | Keys | Peak RSS | Time per key | `/metrics` |\n|---|---|---|---|---|"
    ));
    for &keys in &options.keys {
        let dir = options.dir.join(format!("key-bench-{:016x}", fastrand::u64(..)));
        fs::create_dir(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
        Bench { program: &options.lseq, dir: &dir, keys }
            .measure(options.recover)
            .with_context(|| format!("the run failed; its files are in {}", dir.display()))?;
        fs::remove_dir_all(dir)?;
    }
    Ok(())
}

/// One run, with its own store and watermark directory.
struct Bench<'a> {
    program: &'a Path,
    dir: &'a Path,
    keys: u32,
}

impl Bench<'_> {
    fn measure(&self, recover: bool) -> anyhow::Result<()> {
        let store = self.store();
        let backup = self.dir.join("backup.db");
        paths::make_empty(&self.dir.join("store"))?;
        exec::capture(self.lseq().arg("init"), TIMEOUT)?;
        exec::capture(self.lseq().args(["create", "tickets", "--per-key"]), TIMEOUT)?;
        fs::copy(&store, &backup)?;
        self.measure_server()?;
        if recover {
            let file = self.dir.join("ids.jsonl").display().to_string();
            self.measure_command(&["backup", &file])?;
            // This also removes SQLite's write-ahead log.
            paths::make_empty(&self.dir.join("store"))?;
            fs::rename(backup, store)?;
            self.measure_command(&["recover", "--from", &file, "--complete", "--execute"])?;
            let target = self.dir.join("target.db");
            let url = format!("sqlite:{}", target.display());
            self.measure_command(&["move", "--to", &url, "--execute"])?;
            self.check_keys(&url)?;
        }
        Ok(())
    }

    /// Sends all keys through one connection, and prints a row of the table.
    fn measure_server(&self) -> anyhow::Result<()> {
        let keys = self.keys;
        let (mut server, mut client) = self.serve(&mut self.lseq())?;
        let started = Instant::now();
        (0..keys).try_for_each(|key| increment(&mut client, key, 1))?;
        let micros = (started.elapsed() / keys).as_micros();
        (0..keys.min(REVISITED)).try_for_each(|key| increment(&mut client, key, 2))?;
        let [.., http] = server.ports;
        let metrics = metrics(http)?;
        let lines = metrics.lines().count();
        let bytes = metrics.len();
        let mib = peak_rss_kib(server.id())? / 1024.0;
        out::result(format_args!(
            "| serve | {keys} | {mib:.1} MiB | {micros} µs | {lines} lines, {bytes} bytes |"
        ));
        Ok(())
    }

    /// Runs a command that works on all keys, and prints a row of the table.
    fn measure_command(&self, arguments: &[&str]) -> anyhow::Result<()> {
        let keys = self.keys;
        let peak = self.dir.join("peak");
        let mut time = Command::new("time");
        time.arg("--format=%M").arg("--output").arg(&peak).arg(self.program);
        let started = Instant::now();
        exec::capture(self.configure(time).args(arguments), RECOVERY_TIMEOUT)?;
        let micros = (started.elapsed() / keys).as_micros();
        let mib = fs::read_to_string(peak)?.trim().parse::<f64>()? / 1024.0;
        out::result(format_args!("| {} | {keys} | {mib:.1} MiB | {micros} µs | |", arguments[0]));
        Ok(())
    }

    /// Checks that a sample of the keys continues without a gap in the store at `url`.
    fn check_keys(&self, url: &str) -> anyhow::Result<()> {
        let (_server, mut client) = self.serve(self.lseq().env("LSEQ_STORE", url))?;
        for key in (0..self.keys).step_by(self.keys.div_ceil(REVISITED) as usize) {
            increment(&mut client, key, if key < REVISITED { 3 } else { 2 })?;
        }
        Ok(())
    }

    /// Starts a server and connects to its Redis port.
    fn serve(&self, lseq: &mut Command) -> anyhow::Result<(Server, BufReader<TcpStream>)> {
        let server = Server::start(lseq, &[], &self.dir.join("serve.log"))?;
        let [redis, ..] = server.ports;
        Ok((server, BufReader::new(connect(redis)?)))
    }

    fn store(&self) -> PathBuf {
        self.dir.join("store/ids.db")
    }

    fn lseq(&self) -> Command {
        self.configure(Command::new(self.program))
    }

    /// Selects the store and the watermark directory for a command that runs `lseq`.
    fn configure(&self, mut command: Command) -> Command {
        command.env_clear().env("LSEQ_WATERMARK_DIR", self.dir.join("watermarks"));
        command.env("LSEQ_STORE", format!("sqlite:{}", self.store().display()));
        command
    }
}

fn connect(port: u16) -> anyhow::Result<TcpStream> {
    let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

fn increment(client: &mut BufReader<TcpStream>, key: u32, expected: u32) -> anyhow::Result<()> {
    interrupt::check()?;
    // Reversing the bits spreads the inserts over the store's index, as random keys would.
    let name = format!("tickets:tenant-{:08x}", key.reverse_bits());
    client.get_mut().write_all(format!("INCR {name}\r\n").as_bytes())?;
    let mut reply = String::new();
    client.read_line(&mut reply)?;
    ensure!(reply == format!(":{expected}\r\n"), "{name} returned {reply:?} instead of {expected}");
    Ok(())
}

fn metrics(port: u16) -> anyhow::Result<String> {
    let mut stream = connect(port)?;
    let mut response = String::new();
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n")?;
    stream.read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").context("/metrics returned no body")?;
    ensure!(head.starts_with("HTTP/1.0 200"), "/metrics failed: {response}");
    Ok(body.to_owned())
}

fn peak_rss_kib(process: u32) -> anyhow::Result<f64> {
    let path = format!("/proc/{process}/status");
    let status = fs::read_to_string(&path).with_context(|| format!("cannot read {path}"))?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")?.strip_suffix("kB"));
    Ok(peak.with_context(|| format!("{path} has no VmHWM"))?.trim().parse()?)
}
