//! The servers that the client programs connect to.

use std::fs::File;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;

use super::keys;
use crate::exec::{self, Group};
use crate::paths;
use crate::server::Server;

/// The start of `orders`. A counter that a client starts by mistake is below it.
pub(super) const FIRST_ID: i64 = 5001;
const TIMEOUT: Duration = Duration::from_secs(60);

/// A SQLite store, and the binary that administers it.
pub(super) struct Store<'a> {
    lseq: &'a Path,
    dir: PathBuf,
}

impl Store<'_> {
    pub(super) fn run(&self, arguments: &[&str]) -> anyhow::Result<()> {
        exec::capture(self.command().args(arguments), TIMEOUT).map(drop)
    }

    fn command(&self) -> Command {
        let mut command = Command::new(self.lseq);
        command.env_clear().current_dir(&self.dir).args(["--store", "sqlite:ids.db"]);
        command
    }
}

/// Running servers, which are stopped on drop.
pub(super) struct Servers {
    pub(super) ids: Server,
    /// The port of the application's own Redis server.
    pub(super) cache_port: u16,
    _cache: Group,
    /// Accepts connections into its backlog, and never responds.
    silent: TcpListener,
}

impl Servers {
    /// Starts the servers, with a new store.
    pub(super) fn start(lseq: &Path) -> anyhow::Result<Self> {
        let store = Store { lseq, dir: paths::clients_dir().join("servers") };
        paths::make_empty(&store.dir)?;
        store.run(&["create", "orders", "--start", &FIRST_ID.to_string()])?;
        keys::create(&store)?;
        let view = ["--view", "orders_seq=orders:50:last"];
        let ids = Server::start(&mut store.command(), &view, &store.dir.join("lseq.log"))?;
        let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let (cache, cache_port) = start_redis(&store.dir)?;
        Ok(Self { ids, cache_port, _cache: cache, silent })
    }

    /// Returns the ports at which a recipe must fail instead of storing a row or waiting forever.
    pub(super) fn wrong_ports(&self) -> anyhow::Result<[(&'static str, u16); 2]> {
        Ok([
            ("the application's own Redis server", self.cache_port),
            ("a server that never responds", self.silent.local_addr()?.port()),
        ])
    }
}

fn start_redis(dir: &Path) -> anyhow::Result<(Group, u16)> {
    // Redis cannot choose a free port itself.
    let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
    let log = dir.join("redis.log");
    let mut command = Command::new("redis-server");
    command.args(["--bind", "127.0.0.1", "--save", "", "--port", &address.port().to_string()]);
    let redis = Group::spawn(command.current_dir(dir).stdout(File::create(&log)?))?;
    exec::wait_until(TIMEOUT, || TcpStream::connect(address).is_ok())
        .with_context(|| format!("Redis did not start: see {}", log.display()))?;
    Ok((redis, address.port()))
}
