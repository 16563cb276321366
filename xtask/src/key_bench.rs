//! Measures how one server's memory, speed and metrics depend on the number of keys.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use clap::value_parser;

use crate::server::Server;
use crate::{exec, interrupt, out};

const TIMEOUT: Duration = Duration::from_secs(60);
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
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    out::result(format_args!("| Keys | Peak RSS | Time per key | `/metrics` |\n|---|---|---|---|"));
    for &keys in &options.keys {
        let dir = options.dir.join(format!("key-bench-{:016x}", fastrand::u64(..)));
        fs::create_dir(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
        measure(&options.lseq, &dir, keys)
            .with_context(|| format!("the run failed; its files are in {}", dir.display()))?;
        fs::remove_dir_all(dir)?;
    }
    Ok(())
}

/// Sends all keys through one connection, and prints a row of the table.
fn measure(program: &Path, dir: &Path, keys: u32) -> anyhow::Result<()> {
    let lseq = || {
        let mut command = Command::new(program);
        command.env_clear().env("LSEQ_WATERMARK_DIR", dir.join("watermarks"));
        command.arg(format!("--store=sqlite:{}", dir.join("ids.db").display()));
        command
    };
    exec::capture(lseq().arg("init"), TIMEOUT)?;
    exec::capture(lseq().args(["create", "tickets", "--per-key"]), TIMEOUT)?;
    let mut server = Server::start(&mut lseq(), &[], &dir.join("serve.log"))?;
    let [redis, _, http] = server.ports;
    let mut client = BufReader::new(connect(redis)?);
    let started = Instant::now();
    (0..keys).try_for_each(|key| increment(&mut client, key, 1))?;
    let micros = (started.elapsed() / keys).as_micros();
    (0..keys.min(REVISITED)).try_for_each(|key| increment(&mut client, key, 2))?;
    let metrics = metrics(http)?;
    let (lines, bytes) = (metrics.lines().count(), metrics.len());
    let mib = peak_rss_kib(server.id())? / 1024.0;
    out::result(format_args!(
        "| {keys} | {mib:.1} MiB | {micros} µs | {lines} lines, {bytes} bytes |"
    ));
    Ok(())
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
    let (mut stream, mut response) = (connect(port)?, String::new());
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
