//! Finds the system programs that tests need, and installs them in CI.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, bail};

use crate::{exec, interrupt, out};

const VERSION_TIMEOUT: Duration = Duration::from_secs(20);
const INSTALL_TIMEOUT: Duration = Duration::from_secs(600);

/// Debian installs servers outside an ordinary user's `PATH`.
pub(crate) const PGBOUNCER: &str = "/usr/sbin/pgbouncer";
pub(crate) const MARIADBD: &str = "/usr/sbin/mariadbd";

/// A required system program.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tool {
    /// The newest version on which Cassandra 5.0 runs.
    Java17,
    Jdk,
    Maven,
    MariaDb,
    MariaDbClient,
    PgBouncer,
    Curl,
    RedisCli,
    RedisServer,
    PythonVenv,
    Psql,
    Sqlite3,
    OpenSsl,
    Nftables,
    FakeTime,
}

impl Tool {
    /// Returns the display name and the Debian package.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Java17 => ("Java 17", "openjdk-17-jre-headless"),
            Self::Jdk => ("JDK 25 (javac)", "openjdk-25-jdk-headless"),
            Self::Maven => ("Maven (mvn)", "maven"),
            Self::MariaDb => ("MariaDB (mariadbd)", "mariadb-server-core"),
            Self::MariaDbClient => ("the MariaDB client", "mariadb-client-core"),
            Self::Curl => ("curl", "curl"),
            Self::RedisCli => ("redis-cli", "redis-tools"),
            Self::RedisServer => ("redis-server", "redis-server"),
            Self::PythonVenv => ("Python's venv module", "python3-venv"),
            Self::PgBouncer => ("PgBouncer", "pgbouncer"),
            Self::Psql => ("psql", "postgresql-client"),
            Self::Sqlite3 => ("sqlite3", "sqlite3"),
            Self::OpenSsl => ("openssl", "openssl"),
            Self::Nftables => ("nftables (nft)", "nftables"),
            Self::FakeTime => ("libfaketime", "faketime"),
        }
    }

    fn is_installed(self) -> bool {
        match self {
            Self::Java17 => java17().is_ok(),
            Self::Curl => succeeds(Command::new("curl").arg("--version")),
            Self::RedisCli => succeeds(Command::new("redis-cli").arg("--version")),
            Self::RedisServer => succeeds(Command::new("redis-server").arg("--version")),
            Self::PythonVenv => succeeds(Command::new("python3").args(["-c", "import ensurepip"])),
            Self::Jdk => succeeds(Command::new("javac").args(["--release", "25", "--version"])),
            Self::Maven => succeeds(Command::new("mvn").arg("--version")),
            Self::MariaDb => succeeds(Command::new(MARIADBD).arg("--version")),
            Self::MariaDbClient => succeeds(Command::new("mariadb").arg("--version")),
            Self::PgBouncer => succeeds(Command::new(PGBOUNCER).arg("--version")),
            Self::Psql => succeeds(Command::new("psql").arg("--version")),
            Self::Sqlite3 => succeeds(Command::new("sqlite3").arg("--version")),
            Self::OpenSsl => succeeds(Command::new("openssl").arg("version")),
            Self::Nftables => succeeds(Command::new("nft").arg("--version")),
            Self::FakeTime => libfaketime().is_ok(),
        }
    }
}

/// Checks that the tools are installed. With `CI=true`, installs missing ones as root on Debian or
/// Ubuntu, and otherwise fails with the install command.
pub(crate) fn require(wanted: &[Tool]) -> anyhow::Result<()> {
    let missing = |tool: &Tool| !tool.is_installed();
    let absent: Vec<Tool> = wanted.iter().copied().filter(missing).collect();
    if absent.is_empty() {
        return Ok(());
    }
    // After an interruption every probe fails, so the tools may not really be missing.
    interrupt::check()?;
    let (names, packages): (Vec<_>, Vec<_>) = absent.iter().map(|tool| tool.names()).unzip();
    let names = names.join(" and ");
    let install = install_line(&packages);
    if !may_install() {
        bail!("{names} not found (on Debian, run `{install}`, or rerun as root with CI=true)");
    }
    out::note(format_args!("{names} not found: running `{install}`"));
    apt_get_install(&packages)?;
    match absent.into_iter().find(missing) {
        Some(tool) => bail!("{} is still not found after `{install}`", tool.names().0),
        None => Ok(()),
    }
}

/// Like [`require`], but for Debian packages. Returns each package's name and version.
pub(crate) fn packages(names: &[&str]) -> anyhow::Result<String> {
    let mut query = Command::new("dpkg-query");
    let format = "${Package} ${source:Upstream-Version} ${db:Status-Status}\n";
    query.args(["--show", "--showformat", format]).args(names);
    let mut installed = || {
        let list = exec::capture(&mut query, VERSION_TIMEOUT).ok()?;
        list.lines().all(|line| line.ends_with(" installed")).then_some(list)
    };
    if let Some(list) = installed() {
        return Ok(list);
    }
    let install = install_line(names);
    if !may_install() {
        bail!("missing Debian packages; run `{install}`");
    }
    out::note(format_args!("running `{install}`"));
    apt_get_install(names)?;
    installed().with_context(|| format!("packages are still missing after `{install}`"))
}

fn install_line(packages: &[&str]) -> String {
    format!("apt-get install --no-install-recommends {}", packages.join(" "))
}

/// Installing system packages is opt-in.
fn may_install() -> bool {
    std::env::var_os("CI").is_some_and(|value| value == "true")
        && rustix::process::geteuid().is_root()
        && Path::new("/etc/debian_version").exists()
}

fn apt_get_install(packages: &[&str]) -> anyhow::Result<()> {
    apt_get(&["update"])?;
    apt_get(&[&["install", "--yes", "--no-install-recommends"], packages].concat())
}

fn apt_get(args: &[&str]) -> anyhow::Result<()> {
    let mut command = Command::new("apt-get");
    // Run level 1 keeps packages from starting their services.
    command.env("DEBIAN_FRONTEND", "noninteractive").env("RUNLEVEL", "1");
    exec::run(command.arg("-q").args(args), INSTALL_TIMEOUT)
}

fn succeeds(command: &mut Command) -> bool {
    exec::capture(command, VERSION_TIMEOUT).is_ok()
}

/// Finds Java 17, which may not be the first `java` on the `PATH`.
pub(crate) fn java17() -> anyhow::Result<PathBuf> {
    let mut candidates = Vec::new();
    if let Some(home) = std::env::var_os("JAVA_HOME") {
        candidates.push(Path::new(&home).join("bin").join("java"));
    }
    candidates.push(PathBuf::from("java"));
    if let Ok(dirs) = std::fs::read_dir("/usr/lib/jvm") {
        candidates.extend(dirs.flatten().map(|dir| dir.path().join("bin").join("java")));
    }
    let is_17 = |java: &PathBuf| {
        exec::capture(Command::new(java).arg("-version"), VERSION_TIMEOUT)
            .is_ok_and(|text| text.contains("version \"17."))
    };
    candidates.into_iter().find(is_17).context("Java 17 not found")
}

/// Finds the multithreaded build of libfaketime.
pub(crate) fn libfaketime() -> anyhow::Result<PathBuf> {
    let dirs = std::fs::read_dir("/usr/lib").into_iter().flatten().flatten();
    let dirs = dirs.map(|dir| dir.path()).chain([PathBuf::from("/usr/lib")]);
    dirs.map(|dir| dir.join("faketime").join("libfaketimeMT.so.1"))
        .find(|library| library.is_file())
        .context("libfaketime not found")
}
