//! The hosts, their servers and their commands. Every action is recorded as a shell command.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use rusqlite::Connection;
use rustix::process::Signal;

use crate::env::{TestEnv, lock_schema};
use crate::serve::Served;

/// A host's name, which is also the name of its watermark directory.
pub(super) type Host = char;

pub(super) const SOURCE: &str = "shop.db";
const SERVE: &str = "serve --json --redis 127.0.0.1:0 --postgres 127.0.0.1:0 --http 127.0.0.1:0 \
    --block-size 10..100 --timeout 3s --wait 10s --linger 0s";

/// The protection that `lseq init` has declared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Protection {
    Off,
    Skip,
    Independent,
}

impl Protection {
    pub(super) fn option(self) -> &'static str {
        match self {
            Self::Off => "--protection off",
            Self::Skip => "--protection skip-ahead",
            Self::Independent => "--protection independent",
        }
    }
}

/// How a deployment deals with lost writes.
#[derive(Clone)]
pub(super) struct SetUp {
    pub(super) protection: Protection,
    /// The file of the watermark store, which clients can use without a declaration.
    pub(super) independent: Option<String>,
}

impl SetUp {
    pub(super) fn new(protection: Protection, has_independent_store: bool) -> Self {
        Self { protection, independent: has_independent_store.then(|| "independent.db".to_owned()) }
    }
}

/// The result of a command.
pub(super) struct Output {
    pub(super) is_success: bool,
    pub(super) stdout: String,
    /// Standard output, followed by standard error.
    pub(super) text: String,
}

pub(super) struct Deployment {
    pub(super) hosts: Vec<Host>,
    pub(super) set_up: SetUp,
    /// The URL of the store that holds the sequences.
    pub(super) store: String,
    /// Whether rows were deleted since the last recovery procedure.
    pub(super) has_missing_rows: bool,
    /// How long the last command took.
    pub(super) last_duration: Duration,
    servers: BTreeMap<Host, Served>,
    transcript: Vec<String>,
    env: TestEnv,
}

impl Deployment {
    pub(super) fn new(hosts: Vec<Host>, set_up: SetUp, store: String) -> Self {
        Self {
            hosts,
            set_up,
            store,
            has_missing_rows: false,
            last_duration: Duration::ZERO,
            servers: BTreeMap::new(),
            transcript: Vec::new(),
            env: TestEnv::bare(),
        }
    }

    pub(super) fn path(&self, file: &str) -> PathBuf {
        self.env.path(file)
    }

    pub(super) fn has_independent_store(&self) -> bool {
        self.set_up.independent.is_some()
    }

    /// Returns whether clients must claim their ranges in the watermark store.
    pub(super) fn claims(&self) -> bool {
        self.set_up.protection == Protection::Independent
    }

    pub(super) fn is_cluster(&self) -> bool {
        !self.store.starts_with("sqlite:")
    }

    /// Returns the options with which a command creates a store. Schema changes can be slow.
    pub(super) fn creation_options(&self) -> String {
        if self.is_cluster() {
            format!(" --rf {} --timeout 5m", test_support::replicas())
        } else {
            String::new()
        }
    }

    /// Creates the watermark locations and the first store.
    pub(super) fn install(&mut self) -> Result<()> {
        self.log(format!("declare -A pid; export LSEQ_SOURCE=sqlite:{SOURCE}"));
        for host in self.hosts.clone() {
            self.log(format!("mkdir {host}; {host}() {{ LSEQ_CONFIG={host}.toml \"$@\"; }}"));
            fs::create_dir(self.env.path(&host.to_string()))?;
        }
        if let Some(file) = &self.set_up.independent {
            self.write("a.toml", &format!("store = \"sqlite:{file}\"\n"));
            self.succeed('a', "init")?;
        }
        self.configure(self.store.clone());
        self.initialize()
    }

    pub(super) fn initialize(&mut self) -> Result<()> {
        let _schema_lock = self.is_cluster().then(lock_schema);
        self.succeed('a', &self.init_command()).map(drop)
    }

    /// Returns the command that creates a store with the current protection.
    pub(super) fn init_command(&self) -> String {
        match self.set_up.protection {
            Protection::Off if !self.is_cluster() => "init".to_owned(),
            protection => format!("init {}{}", protection.option(), self.creation_options()),
        }
    }

    /// Configures every host to use a store.
    pub(super) fn configure(&mut self, store: String) {
        self.store = store;
        for host in self.hosts.clone() {
            let mut lines = vec![
                format!("store = \"{}\"", self.store),
                format!("watermark_dir = \"{host}\""),
                "timeout = \"1m\"".to_owned(),
                "doctor.accept = [\"exhaustion\"]\n".to_owned(),
            ];
            if let Some(file) = &self.set_up.independent {
                lines.insert(1, format!("watermark_store = \"sqlite:{file}\""));
            }
            self.write(&format!("{host}.toml"), &lines.join("\n"));
        }
    }

    fn command(&self, host: Host, arguments: &str) -> Command {
        let mut command = self.env.command(&[]);
        command.env("LSEQ_CONFIG", format!("{host}.toml"));
        command.env("LSEQ_SOURCE", format!("sqlite:{SOURCE}"));
        command.args(arguments.split_whitespace().map(|word| word.trim_matches('\'')));
        command
    }

    /// Runs `lseq` on a host. Fails unless it succeeds or refuses.
    pub(super) fn lseq(&mut self, host: Host, arguments: &str) -> Result<Output> {
        // Most commands wait half of the timeout for a missing row to appear.
        let is_hurried = self.has_missing_rows
            && !arguments.starts_with("init")
            && !arguments.contains("recover");
        let timeout = if is_hurried { " --timeout 3s" } else { "" };
        let (mut exit, mut output) = self.run(host, &format!("{arguments}{timeout}"))?;
        // The machine is busy, and the hint says to retry with a longer timeout.
        if is_hurried && matches!(exit.code(), Some(3 | 4)) {
            (exit, output) = self.run(host, arguments)?;
        }
        ensure!(matches!(exit.code(), Some(0 | 1)), "`lseq {arguments}` ended with {exit}");
        Ok(output)
    }

    fn run(&mut self, host: Host, arguments: &str) -> Result<(ExitStatus, Output)> {
        let start = Instant::now();
        self.log(format!("{host} lseq {arguments}"));
        let result = self.finish(self.spawn(host, arguments)?);
        self.last_duration = start.elapsed();
        result
    }

    /// Runs commands at once. Fails unless each succeeds or refuses.
    pub(super) fn run_at_once(&mut self, commands: &[(Host, &str)]) -> Result<Vec<Output>> {
        let spawn = |&(host, arguments)| self.spawn(host, arguments);
        let children: Vec<_> = commands.iter().map(spawn).collect::<Result<_>>()?;
        let mut results = Vec::new();
        for ((host, arguments), child) in commands.iter().zip(children) {
            self.log(format!("{host} lseq {arguments} &"));
            results.push(self.finish(child)?);
        }
        self.log(format!("wait $(jobs -p | tail -n {})", commands.len()));
        for ((_, arguments), (exit, _)) in commands.iter().zip(&results) {
            ensure!(matches!(exit.code(), Some(0 | 1)), "`lseq {arguments}` ended with {exit}");
        }
        Ok(results.into_iter().map(|(_, output)| output).collect())
    }

    /// Sends SIGKILL to a command after `delay`. Returns its result if it had already exited.
    pub(super) fn kill(
        &mut self,
        host: Host,
        arguments: &str,
        delay: Duration,
    ) -> Result<Option<Output>> {
        self.log(format!("{host} timeout -s KILL {:.4} lseq {arguments}", delay.as_secs_f64()));
        let mut child = self.spawn(host, arguments)?;
        std::thread::sleep(delay);
        child.kill()?;
        let (exit, output) = self.finish(child)?;
        Ok(exit.code().map(|_| output))
    }

    fn spawn(&self, host: Host, arguments: &str) -> Result<Child> {
        Ok(self.command(host, arguments).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?)
    }

    fn finish(&mut self, child: Child) -> Result<(ExitStatus, Output)> {
        let output = child.wait_with_output()?;
        let stdout = String::from_utf8(output.stdout)?;
        let text = format!("{stdout}{}", String::from_utf8(output.stderr)?);
        self.log_output(&text);
        Ok((output.status, Output { is_success: output.status.success(), stdout, text }))
    }

    /// Runs `lseq` on a host, and returns its standard output. Fails unless it succeeds.
    pub(super) fn succeed(&mut self, host: Host, arguments: &str) -> Result<String> {
        let output = self.lseq(host, arguments)?;
        ensure!(output.is_success, "`lseq {arguments}` failed");
        Ok(output.stdout)
    }

    /// Runs a command that may fail in any way, and returns its standard output if it succeeds.
    pub(super) fn try_briefly(&mut self, host: Host, arguments: &str) -> Result<Option<String>> {
        let (exit, output) = self.run(host, &format!("{arguments} --timeout 2s"))?;
        ensure!(matches!(exit.code(), Some(0 | 1 | 3 | 4)), "`lseq {arguments}` ended with {exit}");
        Ok(output.is_success.then_some(output.stdout))
    }

    pub(super) fn sleep(&mut self, time: Duration) {
        self.log(format!("sleep {}", time.as_secs()));
        std::thread::sleep(time);
    }

    pub(super) fn write(&mut self, file: &str, text: &str) {
        self.log(format!("printf '{}' > {file}", text.replace('\n', "\\n")));
        self.env.write(file, text);
    }

    pub(super) fn remove(&mut self, file: &str) -> Result<()> {
        self.log(format!("rm {file}"));
        Ok(fs::remove_file(self.env.path(file))?)
    }

    /// Replaces the lines of a file that start with `prefix`.
    pub(super) fn replace_line(&mut self, file: &str, prefix: &str, new: &str) -> Result<()> {
        let text = fs::read_to_string(self.env.path(file))?;
        let lines =
            text.lines().flat_map(|old| [if old.starts_with(prefix) { new } else { old }, "\n"]);
        self.env.write(file, &lines.collect::<String>());
        self.log(format!("sed -i 's|^{prefix}.*|{}|' {file}", self.relative(new, "'$PWD'/")));
        Ok(())
    }

    /// Returns the hosts that are running a server.
    pub(super) fn serving(&self) -> Vec<Host> {
        self.servers.keys().copied().collect()
    }

    pub(super) fn start_server(&mut self, host: Host) {
        self.log(format!(
            "LSEQ_CONFIG={host}.toml lseq {} & pid[{host}]=$!; sleep 1",
            SERVE.replacen(":0", &format!(":{}", transcript_port(host)), 1)
        ));
        let child = self.spawn(host, SERVE).unwrap();
        self.servers.insert(host, Served::attach(child));
    }

    pub(super) fn stop_server(&mut self, host: Host, signal: Signal) {
        let Some(server) = self.servers.remove(&host) else { return };
        self.log(format!("kill -{} ${{pid[{host}]}}; wait ${{pid[{host}]}}", signal.as_raw()));
        server.signal(signal);
        self.log_output(&server.wait().1);
    }

    /// Requests an ID from a host's server, and returns the error reply if there is none.
    pub(super) fn request(&mut self, host: Host, counter: &str) -> Result<i64, String> {
        let reply = self.servers[&host].client().request(&format!("INCR {counter}"));
        let line = format!("redis-cli -p {} INCR {counter}  # {reply}", transcript_port(host));
        if self.transcript.last() == Some(&line) {
            self.log("sleep 5".to_owned());
        } else if !self.transcript.ends_with(&[line.clone(), "sleep 5".to_owned()]) {
            self.log(line);
        }
        reply.strip_prefix(':').and_then(|id| id.parse().ok()).ok_or(reply)
    }

    /// Runs a statement, and returns the first value that it produces.
    pub(super) fn sql(&mut self, file: &str, statement: &str) -> rusqlite::Result<Option<i64>> {
        let connection = Connection::open(self.env.path(file))?;
        let mut query = connection.prepare(statement)?;
        let result: rusqlite::Result<Vec<i64>> = query.query_map([], |row| row.get(0))?.collect();
        self.log(format!("sqlite3 {file} \"{statement}\"  # {result:?}"));
        Ok(result?.first().copied())
    }

    pub(super) fn log(&mut self, line: String) {
        self.transcript.push(line);
    }

    /// Replaces the temporary directory in `text`.
    fn relative(&self, text: &str, directory: &str) -> String {
        text.replace(&self.env.path("").display().to_string(), directory)
    }

    fn log_output(&mut self, text: &str) {
        let text = self.relative(text, "");
        let lines = text.lines().filter(|line| !line.is_empty());
        self.transcript.extend(lines.map(|line| format!("#   {line}")));
    }

    /// Returns a Bash script of everything that was done, ending with the servers' logs.
    pub(super) fn transcript(&mut self) -> String {
        for host in self.serving() {
            self.stop_server(host, Signal::KILL);
        }
        self.transcript.join("\n") + "\n"
    }
}

/// Returns the Redis port that stands for a server's ephemeral port in the transcript.
fn transcript_port(host: Host) -> u32 {
    7379 + u32::from(host) - u32::from('a')
}
