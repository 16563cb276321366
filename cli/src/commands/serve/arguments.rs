//! The options of `lseq serve`, on the command line and in the configuration file.

use std::error::Error;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::thread::available_parallelism;
use std::time::Duration;

use lamport_seq::__private::settings::{Config, Password, read_password};
use lamport_seq::__private::text;
use lamport_seq::SequenceName;
use lamport_seq_serve::{Config as ServerConfig, Options, TlsFiles, View};

use super::values::{BlockSize, address, block_size, view};
use crate::commands::count;
use crate::config::{Setting, Tables};
use crate::duration;
use crate::failure::Failure;

/// Default Redis, PostgreSQL and HTTP ports. The standard ports may be in use on the same host.
const PORTS: [u16; 3] = [7379, 7432, 7080];
const MIB: u64 = 1 << 20;

/// Serve IDs over the Redis, PostgreSQL and HTTP protocols
///
/// By default, listens on loopback ports 7379 (Redis), 7432 (PostgreSQL) and 7080 (HTTP). SIGTERM
/// or Ctrl-C starts a graceful shutdown; a second signal exits immediately. The password and
/// certificate files are reloaded when they change, and on SIGHUP. See docs/guides/recipes.md for
/// client examples, and docs/guides/production.md for deployment.
#[derive(Debug, Default, clap::Args)]
#[command(after_help = "\
Examples:
  lseq serve                        Serve all three protocols on loopback
  lseq serve --http 127.0.0.1:8080  Serve only HTTP, on another port

Environment: LSEQ_SERVE_PASSWORD, or LSEQ_SERVE_PASSWORD_FILE to read the password from a file.

The same options can be set in the --config file:
  [serve]
  redis = \"0.0.0.0:7379\"
  password_file = \"/run/secrets/serve\"      or password = \"...\"
  tls_cert = \"/etc/lseq/cert.pem\"           or no_tls = true
  tls_key = \"/etc/lseq/key.pem\"
  only = [\"orders\", \"invoices\"]

With --json: {\"protocol\":..,\"address\":..} for each protocol, as soon as clients can connect.")]
#[expect(clippy::struct_excessive_bools, reason = "independent command-line flags")]
pub(crate) struct Args {
    /// Listen for Redis clients, for example on 127.0.0.1:7379; port 0 picks a free port
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    redis: Option<SocketAddr>,
    /// Listen for PostgreSQL clients
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    postgres: Option<SocketAddr>,
    /// Listen for HTTP requests, including health probes and Prometheus scrapes
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    http: Option<SocketAddr>,
    /// Require clients to authenticate with the password in this file
    #[arg(long, value_name = "FILE", conflicts_with = "no_password")]
    password_file: Option<PathBuf>,
    /// Configuration file only, because arguments are visible in process lists.
    #[arg(skip)]
    password: Option<String>,
    /// Disable authentication, even on non-loopback addresses
    #[arg(long)]
    no_password: bool,
    /// Serve /metrics without the password; metrics reveal sequence names and rates
    #[arg(long, hide_short_help = true)]
    public_metrics: bool,
    /// Require TLS, with the certificate chain in this PEM file
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// PEM file with the certificate's private key
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Accept the password without TLS, even on non-loopback addresses
    #[arg(long, conflicts_with_all = ["tls_cert", "tls_key"])]
    no_tls: bool,
    /// Serve only this sequence, including its keys; can be repeated [default: all]
    #[arg(long, value_name = "NAME")]
    only: Vec<SequenceName>,
    /// Make nextval('NAME') allocate a block of IDS IDs from SEQUENCE, for an ORM that assigns the
    /// IDs of a block itself
    #[arg(long, value_name = "NAME=SEQUENCE:IDS", value_parser = view, hide_short_help = true)]
    view: Vec<View>,
    /// Create this sequence with default settings if it does not exist (for development)
    #[arg(long, value_name = "NAME")]
    create: Vec<SequenceName>,
    /// Let HTTP clients create missing sequences, as in a schema migration; taking an ID never does
    #[arg(long)]
    allow_create: bool,
    /// Maximum number of IDs per request [default: 10000]
    #[arg(long, value_name = "N", value_parser = count, hide_short_help = true)]
    ids_per_call: Option<u64>,
    /// Maximum number of concurrent connections [default: 1024]
    #[arg(long, value_name = "N", value_parser = count, hide_short_help = true)]
    connections: Option<u64>,
    /// Threads that serve connections [default: one less than the CPU cores, at least 1]
    #[arg(long, value_name = "N", value_parser = count, hide_short_help = true)]
    threads: Option<u64>,
    /// Close Redis and PostgreSQL connections that are idle for this long [default: never]
    #[arg(long, value_name = "TIME", value_parser = duration::of_any_length)]
    #[arg(hide_short_help = true)]
    idle_timeout: Option<Duration>,
    /// Close HTTP connections that are idle for this long; set it above the idle timeout of a load
    /// balancer [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = duration::of_any_length)]
    #[arg(hide_short_help = true)]
    http_idle_timeout: Option<Duration>,
    /// Memory in MiB that all connections together may use for queued and pipelined commands,
    /// prepared statements and unsent responses [default: 64]
    #[arg(long, value_name = "MIB", value_parser = count, hide_short_help = true)]
    client_memory: Option<u64>,
    /// Limit the IDs per reservation, for one sequence or all; smaller blocks burn fewer IDs on
    /// restart; can be repeated [default: at least 100, sized by demand]
    #[arg(long, value_name = "[NAME=]MIN..MAX", value_parser = block_size, hide_short_help = true)]
    block_size: Vec<BlockSize>,
    /// Keys of each per-key sequence to keep in memory; eviction burns no IDs [default: 10000]
    #[arg(long, value_name = "N", value_parser = count, hide_short_help = true)]
    key_cache: Option<u64>,
    /// How long a request waits for the store when no IDs are buffered [default: 5s]
    #[arg(long, value_name = "TIME", value_parser = duration::parse, hide_short_help = true)]
    wait: Option<Duration>,
    /// Buffer enough IDs to outlast a database outage of this length, such as 1h; a restart burns
    /// them; see docs/guides/production.md#outages [default: 1m]
    #[arg(long, value_name = "TIME", value_parser = duration::of_any_length)]
    ahead: Option<Duration>,
    /// How long to keep serving after SIGTERM, so load balancers can react [default: 5s]
    #[arg(long, value_name = "TIME", value_parser = duration::of_any_length)]
    #[arg(hide_short_help = true)]
    linger: Option<Duration>,
    /// Record reservations and issued IDs in this file, for `lseq check`
    #[arg(long, value_name = "FILE", hide_short_help = true)]
    history: Option<PathBuf>,
    /// `accept` under `[doctor]` in the configuration file, which the status page follows.
    #[arg(skip)]
    accepted_findings: Vec<String>,
}

impl Args {
    /// Parses the `[serve]` table of the configuration file. Also reads `accept` from `[doctor]`,
    /// so that the server knows which findings the operator has accepted.
    pub(super) fn from_config(config: &Config, tables: &Tables) -> Result<Self, Failure> {
        let mut args = Self::default();
        let accepted = tables.doctor.iter().filter(|setting| setting.name == "accept");
        args.accepted_findings.extend(accepted.flat_map(|setting| setting.values.clone()));

        for Setting { line, name, values } in &tables.serve {
            for value in values {
                let is_path =
                    ["password_file", "tls_cert", "tls_key", "history"].contains(&&**name);
                let value = if is_path { config.path_in_file(value) } else { value.clone() };
                args.set(name, &value).map_err(|problem| {
                    let file =
                        config.file.as_ref().map_or(Path::new(""), |(path, _)| path).display();
                    Failure::usage(format!("{file}, {line}: `{name}`: {problem}"))
                        .hint("[serve] accepts the options of `lseq serve --help`, with _ for -")
                })?;
            }
        }

        if args.tls_cert.is_some() != args.tls_key.is_some() {
            let message = "[serve] sets only one of `tls_cert` and `tls_key`";
            return Err(Failure::usage(message).hint("set both or neither"));
        }
        if args.password.is_some() && args.password_file.is_some() {
            let message = "[serve] has both `password` and `password_file`";
            return Err(Failure::usage(message).hint("remove one of them"));
        }
        Ok(args)
    }

    /// Sets one option by its key. Errors omit the value, which may be a password.
    fn set(&mut self, name: &str, value: &str) -> Result<(), Box<dyn Error>> {
        let path = || text::path(value).map(Some);
        let boolean = || value.parse().map_err(|_| "expected true or false");

        match name {
            "redis" => self.redis = Some(address(value)?),
            "postgres" => self.postgres = Some(address(value)?),
            "http" => self.http = Some(address(value)?),
            "password" => self.password = Some(text::password(value)?.to_owned()),
            "password_file" => self.password_file = path()?,
            "no_password" => self.no_password = boolean()?,
            "public_metrics" => self.public_metrics = boolean()?,
            "tls_cert" => self.tls_cert = path()?,
            "tls_key" => self.tls_key = path()?,
            "no_tls" => self.no_tls = boolean()?,
            "only" => self.only.push(value.parse()?),
            "view" => self.view.push(view(value)?),
            "create" => self.create.push(value.parse()?),
            "allow_create" => self.allow_create = boolean()?,
            "ids_per_call" => self.ids_per_call = Some(count(value)?),
            "connections" => self.connections = Some(count(value)?),
            "threads" => self.threads = Some(count(value)?),
            "idle_timeout" => self.idle_timeout = Some(duration::of_any_length(value)?),
            "http_idle_timeout" => self.http_idle_timeout = Some(duration::of_any_length(value)?),
            "client_memory" => self.client_memory = Some(count(value)?),
            "block_size" => self.block_size.push(block_size(value)?),
            "key_cache" => self.key_cache = Some(count(value)?),
            "wait" => self.wait = Some(duration::parse(value)?),
            "ahead" => self.ahead = Some(duration::of_any_length(value)?),
            "linger" => self.linger = Some(duration::of_any_length(value)?),
            "history" => self.history = path()?,
            _ => return Err("unknown option".into()),
        }
        Ok(())
    }

    /// Merges `self`, which holds the flags and environment variables, with the options from the
    /// configuration `file`. `self` takes precedence.
    pub(super) fn options(&self, file: &Self, password: Option<String>) -> Options {
        let defaults = Options::default();
        let mut addresses =
            [self.redis.or(file.redis), self.postgres.or(file.postgres), self.http.or(file.http)];
        // If no address is given, serve every protocol on its default port on loopback.
        if addresses.iter().all(Option::is_none) {
            addresses = PORTS.map(|port| Some((Ipv4Addr::LOCALHOST, port).into()));
        }
        let [redis, postgres, http] = addresses;

        let connections = self.connections.or(file.connections);
        let threads = self.threads.or(file.threads);
        Options {
            threads: threads.map_or_else(default_threads, saturating_usize),
            redis,
            postgres,
            http,
            password,
            no_password: self.no_password || file.no_password,
            tls: if self.no_tls { None } else { self.tls().or(file.tls()) },
            only: flags_or_file(&self.only, &file.only).to_vec(),
            views: flags_or_file(&self.view, &file.view).to_vec(),
            ids_per_call: self.ids_per_call.or(file.ids_per_call).unwrap_or(defaults.ids_per_call),
            connections: connections.map_or(defaults.connections, saturating_usize),
            wait: self.wait.or(file.wait).unwrap_or(defaults.wait),
            ahead: self.ahead.or(file.ahead).unwrap_or(defaults.ahead),
            linger: self.linger.or(file.linger).unwrap_or(defaults.linger),
            // The caller starts the history recorder once the options have been validated.
            history: None,
        }
    }

    /// Adds the settings that [`Options`] has no fields for.
    pub(super) fn server_config(
        &self,
        file: &Self,
        options: Options,
        password: &Password,
    ) -> ServerConfig {
        let mut config = ServerConfig::new(options)
            .install_recorder(true)
            .public_metrics(self.public_metrics || file.public_metrics)
            .allow_create(self.allow_create || file.allow_create)
            .accept_findings(file.accepted_findings.clone())
            .no_tls(self.no_tls || file.no_tls);

        // The server rereads the password file to pick up changes. A pipe can be read only once, so
        // its password, which is already in `options`, stays fixed.
        if let Some(path) = password.file.as_ref().filter(|path| path.is_file()) {
            config = config.password_file(path);
        }

        if let Some(timeout) = self.idle_timeout.or(file.idle_timeout) {
            config = config.idle_timeout(timeout);
        }
        if let Some(timeout) = self.http_idle_timeout.or(file.http_idle_timeout) {
            config = config.http_idle_timeout(timeout);
        }
        if let Some(mib) = self.client_memory.or(file.client_memory) {
            config = config.client_memory(saturating_usize(mib.saturating_mul(MIB)));
        }
        if let Some(keys) = self.key_cache.or(file.key_cache) {
            config = config.key_cache(saturating_usize(keys));
        }

        for (name, sizes) in flags_or_file(&self.block_size, &file.block_size).iter().cloned() {
            config = match name {
                Some(name) => config.block_sizes(name, sizes),
                None => config.default_block_sizes(sizes),
            };
        }
        config
    }

    /// Returns the password that clients must send.
    pub(super) fn password(
        &self,
        file: &Self,
        config: &Config,
        timeout: Duration,
    ) -> Result<Password, Failure> {
        let read = |path: &PathBuf| {
            Ok(Password { text: Some(read_password(path, timeout)?), file: Some(path.clone()) })
        };

        if self.no_password {
            return Ok(Password::default());
        }
        if let Some(path) = &self.password_file {
            return read(path);
        }
        match (config.password("serve_password")?, &file.password_file) {
            (password, _) if password.text.is_some() => Ok(password),
            (_, Some(path)) => read(path),
            (_, None) => Ok(Password { text: file.password.clone(), file: None }),
        }
    }

    fn tls(&self) -> Option<TlsFiles> {
        Some(TlsFiles { certificate: self.tls_cert.clone()?, key: self.tls_key.clone()? })
    }

    pub(super) fn history<'a>(&'a self, file: &'a Self) -> Option<&'a Path> {
        self.history.as_deref().or(file.history.as_deref())
    }

    /// Returns the sequences to create if they do not exist.
    pub(super) fn created<'a>(&'a self, file: &'a Self) -> &'a [SequenceName] {
        flags_or_file(&self.create, &file.create)
    }
}

/// Leaves one core for the store's driver and for clients on the same host. A thread with few
/// connections sleeps between most requests, and waking it costs more than serving a request.
fn default_threads() -> usize {
    available_parallelism().map_or(1, |cores| (cores.get() - 1).max(1))
}

fn saturating_usize(count: u64) -> usize {
    count.try_into().unwrap_or(usize::MAX)
}

/// Returns the list from the command line, or the file's list if that is empty.
fn flags_or_file<'a, T>(flags: &'a [T], file: &'a [T]) -> &'a [T] {
    if flags.is_empty() { file } else { flags }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        args: Args,
    }

    #[test]
    fn threads_come_from_the_flag_then_the_file_then_the_cores() {
        let flags = Command::try_parse_from(["serve", "--threads", "3"]).unwrap().args;
        let (mut file, unset) = (Args::default(), Args::default());
        file.set("threads", "5").unwrap();
        let threads = |flags: &Args, file| flags.options(file, None).threads;
        assert_eq!([threads(&flags, &file), threads(&unset, &file)], [3, 5]);
        assert!(
            (1..available_parallelism().unwrap().get().max(2)).contains(&threads(&unset, &unset))
        );
    }

    #[test]
    fn ahead_and_linger_accept_the_same_range_as_the_server() {
        let check = |ahead: &str, linger: &str| {
            let flags = Command::try_parse_from(["serve", "--ahead", ahead, "--linger", linger]);
            let mut file = Args::default();
            file.set("ahead", ahead).unwrap();
            file.set("linger", linger).unwrap();
            [flags.unwrap().args, file].map(|args| {
                let options = args.options(&Args::default(), None);
                options.check().is_ok()
            })
        };
        assert_eq!(check("24h", "0s"), [true; 2]);
        assert_eq!(check("3s", "1h"), [true; 2]);
        assert_eq!(check("25h", "0s"), [false; 2]);
        assert_eq!(check("24h", "2h"), [false; 2]);
    }
}
