//! A database server's directory, port and password.
//!
//! The port and password are reused across restarts, so that printed test commands can be rerun.

use std::fs::{DirBuilder, File};
use std::io::Read as _;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::{DirBuilderExt as _, chown};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;

use crate::{daemon, exec, paths};

/// The user and group ID of `nobody` on Linux.
const NOBODY: u32 = 65_534;
/// Ports below the ephemeral range, which outgoing connections cannot take.
const PORTS: std::ops::Range<u16> = 20_000..32_768;
/// The name prefix of data directories.
const DATA: &str = "data-";
const ENTER_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Instance {
    /// Accessible only to the server's user and root.
    pub(super) dir: PathBuf,
    pub(super) port: u16,
    /// Hexadecimal, so it never needs quoting.
    pub(super) password: String,
}

impl Instance {
    /// Creates the directory, removes old data and picks a free port.
    pub(super) fn prepare(name: &str) -> anyhow::Result<Self> {
        let dir = paths::databases_dir().join(name);
        if !dir.exists() {
            DirBuilder::new().mode(0o700).create(&dir)?;
            if rustix::process::geteuid().is_root() {
                chown(&dir, Some(NOBODY), Some(NOBODY))?;
            }
        }
        exec::capture(unprivileged("ls".as_ref()).arg(&dir), ENTER_TIMEOUT).with_context(|| {
            let dir = dir.display();
            format!("servers run as the user `nobody`, which cannot access {dir}")
        })?;

        let earlier = Self::load(name);
        // Concurrent runs in different checkouts start their search at different ports.
        let default_port = PORTS.start + u16::try_from(std::process::id() % 10_000)?;
        let port = free_port(earlier.as_ref().map_or(default_port, |earlier| earlier.port))?;
        let password = match earlier {
            Some(earlier) => earlier.password,
            None => random()?,
        };
        let instance = Self { dir, port, password };
        std::fs::write(instance.access_file(), format!("{port} {}\n", instance.password))?;
        std::fs::write(daemon::log_file(&instance.dir), "")?;

        for entry in std::fs::read_dir(&instance.dir)?.flatten() {
            if entry.file_name().to_string_lossy().starts_with(DATA) {
                // A process left by a killed run may still be writing here. The next run removes
                // the rest.
                let _ = std::fs::remove_dir_all(entry.path());
            }
        }
        Ok(instance)
    }

    /// Loads the instance that was last prepared under `name`.
    pub(super) fn load(name: &str) -> Option<Self> {
        let dir = paths::databases_dir().join(name);
        let mut instance = Self { dir, port: 0, password: String::new() };
        let text = std::fs::read_to_string(instance.access_file()).ok()?;
        let (port, password) = text.trim_end().split_once(' ')?;
        instance.port = port.parse().ok()?;
        password.clone_into(&mut instance.password);
        Some(instance)
    }

    /// Returns the server's process ID if it is running.
    pub(super) fn pid(&self) -> Option<i32> {
        let record = daemon::record(&self.dir)?;
        record.state(&self.dir).map(|_| record.pid)
    }

    /// Returns a data directory that is unique to this run.
    pub(super) fn data(&self) -> PathBuf {
        self.dir.join(format!("{DATA}{}", std::process::id()))
    }

    fn access_file(&self) -> PathBuf {
        self.dir.join("access")
    }

    /// Writes a file that the server reads.
    pub(super) fn write(&self, name: &str, text: &str) -> anyhow::Result<PathBuf> {
        let path = self.dir.join(name);
        std::fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(path)
    }
}

/// Returns a command that drops root privileges, because PostgreSQL refuses to run as root.
pub(super) fn unprivileged(program: &Path) -> Command {
    if !rustix::process::geteuid().is_root() {
        return Command::new(program);
    }
    let mut command = Command::new("setpriv");
    command.args([format!("--reuid={NOBODY}"), format!("--regid={NOBODY}")]);
    command.arg("--clear-groups").arg(program);
    command
}

fn free_port(from: u16) -> anyhow::Result<u16> {
    let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
    (from..PORTS.end).find(is_free).with_context(|| format!("no free port at or above {from}"))
}

fn random() -> anyhow::Result<String> {
    let mut bytes = [0; 16];
    File::open("/dev/urandom")?.read_exact(&mut bytes)?;
    Ok(format!("{:032x}", u128::from_ne_bytes(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skips_ports_in_use() {
        let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok();
        let held = PORTS.into_iter().find_map(bind).unwrap();
        let from = held.local_addr().unwrap().port();
        assert!(free_port(from).unwrap() > from);
        assert!(free_port(PORTS.end).is_err());
    }

    #[test]
    fn passwords_are_random() {
        let password = random().unwrap();
        assert_eq!(password.len(), 32);
        assert_ne!(password, random().unwrap());
    }
}
