//! `cargo xtask databases`: local PostgreSQL (with a standby and PgBouncer), MariaDB and MySQL.

mod instance;
mod mariadb;
mod mysql;
mod pgbouncer;
mod postgres;
mod standby;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail, ensure};
use rustix::process::Signal;

use self::instance::Instance;
use self::mariadb::MariaDb;
use self::mysql::MySql;
use self::pgbouncer::PgBouncer;
use self::postgres::Postgres;
use self::standby::Standby;
use crate::interrupt::{self, CleanupGuard};
use crate::lock::Lock;
use crate::tools::{self, Tool};
use crate::{conda, daemon, out, paths};

const AFTER_HELP: &str = "\
`up` prints the environment variables that the tests read. To set them in a shell:
  export $(cargo xtask databases up)
The servers listen on 127.0.0.1 and keep their files in target/databases. PostgreSQL and MySQL are
installed from conda-forge. MariaDB and PgBouncer are Debian packages.
A missing PgBouncer is only a warning. When started by root, the servers run as `nobody`.";

#[derive(Clone, Copy, clap::Subcommand)]
#[command(after_help = AFTER_HELP)]
pub(crate) enum Command {
    /// Start the servers with empty data and print their URLs
    Up,
    /// Stop the servers
    Down,
    /// Show each server's process ID, state and URL
    Status,
    /// Install PostgreSQL if necessary, and print the directory of its programs
    PostgresBin,
}

/// Installs, starts and probes one kind of database server.
trait Server {
    /// Returns the name of the server's directory.
    fn name(&self) -> &'static str;
    /// Returns the environment variable that passes the server's URL to the tests.
    fn variable(&self) -> &'static str;
    fn url(&self, instance: &Instance) -> String;
    /// Installs the server if necessary.
    fn fetch(&self) -> anyhow::Result<()>;
    /// Initializes an empty data directory.
    fn create(&self, instance: &Instance) -> anyhow::Result<()>;
    fn command(&self, instance: &Instance) -> anyhow::Result<std::process::Command>;
    /// Runs a query that succeeds once the server is ready.
    fn query(&self, instance: &Instance) -> anyhow::Result<()>;
}

/// The servers in start order: the standby and PgBouncer depend on PostgreSQL.
const SERVERS: [&dyn Server; 5] = [&Postgres, &MariaDb, &MySql, &Standby, &PgBouncer];
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Stops every kind of server immediately, even with clients connected.
const STOP: Signal = Signal::QUIT;

pub(crate) fn run(command: Command) -> anyhow::Result<()> {
    match command {
        Command::Up => {
            interrupt::install()?;
            for (name, url) in up()? {
                out::result(format_args!("{name}={url}"));
            }
        }
        Command::Down => down()?,
        Command::Status => status(),
        Command::PostgresBin => {
            let _lock = Lock::take(&paths::databases_dir())?;
            out::result(format_args!("{}", postgres::programs()?.display()));
        }
    }
    Ok(())
}

/// The test databases, which are stopped on drop.
pub(crate) struct Databases {
    /// Environment variables for the tests. Empty if the user supplied external servers.
    pub(crate) variables: Vec<(&'static str, String)>,
}

impl Databases {
    pub(crate) fn find() -> anyhow::Result<Self> {
        Ok(Self { variables: if Self::are_external() { Vec::new() } else { up()? } })
    }

    /// Returns whether the environment names an external server of every kind.
    fn are_external() -> bool {
        SERVERS.iter().all(|server| std::env::var_os(server.variable()).is_some())
    }
}

impl Drop for Databases {
    fn drop(&mut self) {
        if self.variables.is_empty() {
            return;
        }
        if let Err(error) = down() {
            out::note(format_args!("error: the databases could not be stopped: {error:#}"));
        }
    }
}

/// Checks the prerequisites that all servers share.
fn require() -> anyhow::Result<()> {
    let instead = || {
        let variables = SERVERS.map(Server::variable).join(", ");
        format!("cannot start local databases; set {variables} to the URLs of external servers")
    };
    ensure!(cfg!(target_os = "linux"), "{}, or use Linux", instead());
    conda::installer().with_context(instead)?;
    tools::require(&[Tool::Psql, Tool::Sqlite3])
}

fn up() -> anyhow::Result<Vec<(&'static str, String)>> {
    require()?;
    let _lock = Lock::take(&paths::databases_dir())?;
    stop()?;
    let pooler = PgBouncer.fetch();
    if let Err(error) = &pooler {
        let variable = PgBouncer.variable();
        out::note(format_args!("{error:#}\nno {variable}: the tests that need it will fail"));
    }
    let servers =
        SERVERS.iter().filter(|server| pooler.is_ok() || server.name() != PgBouncer.name());
    let started = servers.map(|server| start(*server)).collect::<anyhow::Result<_>>();
    if started.is_err() {
        stop()?;
    }
    started
}

/// Starts one server and returns its environment variable and URL.
fn start(server: &dyn Server) -> anyhow::Result<(&'static str, String)> {
    let name = server.name();
    let since = Instant::now();
    server.fetch()?;
    let instance = Instance::prepare(name)?;
    server.create(&instance).with_context(|| format!("cannot initialize {name}"))?;
    let pid = daemon::start(&instance.dir, &server.command(&instance)?)?;
    wait(server, &instance).with_context(|| {
        out::note(format_args!("--- end of the log\n{}", daemon::log_tail(&instance.dir)));
        format!("{name} did not start")
    })?;
    let seconds = since.elapsed().as_secs_f64();
    out::note(format_args!("{name}: process {pid}, ready after {seconds:.1} s"));
    Ok((server.variable(), server.url(&instance)))
}

fn wait(server: &dyn Server, instance: &Instance) -> anyhow::Result<()> {
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        interrupt::check()?;
        // Check the process too: the response could come from another server on the same port.
        let response = server.query(instance);
        if instance.pid().is_none() {
            bail!("the server process exited");
        }
        match response {
            Ok(()) => return Ok(()),
            Err(error) if Instant::now() >= deadline => {
                return Err(error.context(format!("no response in {} s", READY_TIMEOUT.as_secs())));
            }
            Err(_) => sleep(POLL_INTERVAL),
        }
    }
}

fn down() -> anyhow::Result<()> {
    let _cleaning = CleanupGuard::start();
    let _lock = Lock::take(&paths::databases_dir())?;
    if stop()? == 0 {
        out::note(format_args!("no database was running"));
    }
    Ok(())
}

/// Stops all servers, including those left over from an earlier run.
fn stop() -> anyhow::Result<usize> {
    let _cleaning = CleanupGuard::start();
    daemon::stop_all(&paths::databases_dir(), STOP)
}

fn status() {
    for server in SERVERS {
        let name = server.name();
        let running = Instance::load(name).and_then(|instance| Some((instance.pid()?, instance)));
        let Some((pid, instance)) = running else {
            out::result(format_args!("{name:<8}  down"));
            continue;
        };
        let state = if server.query(&instance).is_ok() { "responding" } else { "not responding" };
        out::result(format_args!("{name:<8}  process {pid}  {state}  {}", server.url(&instance)));
    }
}
