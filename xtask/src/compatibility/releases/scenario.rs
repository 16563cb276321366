//! An earlier release writes each kind of data that it knows, and the current one continues it.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};

use super::Release;
use crate::{cargo, exec, paths};

const TIMEOUT: Duration = Duration::from_secs(300);

const FIRST_WITH_LEASES: Release = Release(1);
const FIRST_WITH_KEYS: Release = Release(2);
const FIRST_WITH_BACKUPS: Release = Release(4);
const FIRST_WITH_PROTECTIONS: Release = Release(5);

/// One store, and a host on which both releases use it.
pub(super) struct Scenario<'a> {
    release: Release,
    old: &'a Path,
    new: PathBuf,
    store: &'a str,
    /// The working directory and the home directory of all commands.
    home: PathBuf,
}

impl<'a> Scenario<'a> {
    pub(super) fn new(
        release: Release,
        old: &'a Path,
        store: &'a str,
        home: PathBuf,
    ) -> anyhow::Result<Self> {
        paths::make_empty(&home)?;
        Ok(Self { release, old, new: cargo::tested_lseq(), store, home })
    }

    pub(super) fn run(&self) -> anyhow::Result<()> {
        let init = match self.store {
            sqlite if sqlite.starts_with("sqlite:") => "init",
            _ if self.release < FIRST_WITH_PROTECTIONS => "init --rf 1",
            // Releases before 0.1.7 know `skip-ahead` only by this name.
            _ => "init --rf 1 --protection skip",
        };
        self.lseq(self.old, init)?;

        self.check_sequences()?;
        self.check_plan()?;
        if self.release >= FIRST_WITH_LEASES {
            self.check_lease()?;
        }
        if self.release >= FIRST_WITH_KEYS {
            self.lseq(self.old, "create tickets --per-key")?;
            self.take_turns("alloc tickets --key acme", [1, 2, 3])?;
        }
        if self.release >= FIRST_WITH_BACKUPS {
            self.check_backup()?;
        }
        Ok(())
    }

    fn check_sequences(&self) -> anyhow::Result<()> {
        self.lseq(self.old, "create orders --start 100")?;
        self.take_turns("alloc orders --history web.jsonl", [100, 101, 102])?;
        self.lseq(&self.new, "check web.jsonl")?;

        self.lseq(self.old, "create falling --increment=-10 --strict")?;
        self.take_turns("alloc falling", [-1, -11, -21])?;

        self.lseq(self.old, "create pins --start 2 --max 2")?;
        self.expect(self.old, "alloc pins", 2)?;
        self.expect_refusal("alloc pins", "exhausted")?;

        self.lseq(self.old, "create former")?;
        self.lseq(self.old, "drop former --yes")?;
        self.expect_refusal("alloc former", "dropped")
    }

    /// The earlier release begins a migration, and the current one finishes it.
    fn check_plan(&self) -> anyhow::Result<()> {
        let table = "CREATE TABLE items (id integer PRIMARY KEY AUTOINCREMENT); \
                     INSERT INTO items VALUES (70)";
        exec::run(Command::new("sqlite3").arg(self.home.join("shop.db")).arg(table), TIMEOUT)?;

        self.lseq(self.old, "migrate discover --head-room 1000 --output plan.toml")?;
        self.lseq(self.old, "migrate seed plan.toml --execute")?;
        self.lseq(self.old, "migrate fence plan.toml --measure 1ms --execute")?;

        self.lseq(&self.new, "migrate verify plan.toml")?;
        self.lseq(&self.new, "migrate cutover plan.toml --measure 1ms --execute")?;
        self.expect(&self.new, "alloc items", 1071)
    }

    fn check_lease(&self) -> anyhow::Result<()> {
        let hold = "lease run job -- printenv LSEQ_FENCING_TOKEN";
        let earlier = self.number(self.old, hold)?;
        let later = self.number(&self.new, hold)?;
        ensure!(earlier < later, "the fencing token {later} does not exceed {earlier}");
        Ok(())
    }

    fn check_backup(&self) -> anyhow::Result<()> {
        self.lseq(self.old, "backup ids.jsonl")?;

        let empty = "--store sqlite:restored.db";
        self.lseq(&self.new, &format!("init {empty}"))?;
        self.lseq(&self.new, &format!("recover {empty} --from ids.jsonl --complete --execute"))?;
        self.expect(&self.new, &format!("alloc {empty} tickets --key acme"), 4)?;

        let order = self.number(&self.new, &format!("alloc {empty} orders"))?;
        ensure!(order > 102, "ID {order} was issued again after a recovery from the backup");
        Ok(())
    }

    /// Runs a command with the earlier release, the current one and the earlier one again.
    fn take_turns(&self, arguments: &str, ids: [i64; 3]) -> anyhow::Result<()> {
        let mut turns = [self.old, &self.new, self.old].into_iter().zip(ids);
        turns.try_for_each(|(lseq, id)| self.expect(lseq, arguments, id))
    }

    fn expect(&self, lseq: &Path, arguments: &str, expected: i64) -> anyhow::Result<()> {
        let id = self.number(lseq, arguments)?;
        ensure!(id == expected, "`{} {arguments}` printed {id}, not {expected}", lseq.display());
        Ok(())
    }

    fn expect_refusal(&self, arguments: &str, reason: &str) -> anyhow::Result<()> {
        let refusal = self.lseq(&self.new, arguments).err();
        let refusal = refusal.with_context(|| format!("`lseq {arguments}` was not refused"))?;
        ensure!(refusal.to_string().contains(reason), "expected `{reason}`: {refusal}");
        Ok(())
    }

    fn number(&self, lseq: &Path, arguments: &str) -> anyhow::Result<i64> {
        let printed = self.lseq(lseq, arguments)?;
        let first_line = printed.lines().next().unwrap_or_default();
        first_line.parse().with_context(|| format!("`lseq {arguments}` printed `{printed}`"))
    }

    /// Runs `lseq` without the caller's settings, and returns its output.
    fn lseq(&self, lseq: &Path, arguments: &str) -> anyhow::Result<String> {
        let mut command = Command::new(lseq);
        command.args(arguments.split(' ')).current_dir(&self.home).env_clear();
        command.env("HOME", &self.home).env("PATH", env::var_os("PATH").unwrap_or_default());
        command.env("LSEQ_STORE", self.store).env("LSEQ_SOURCE", "sqlite:shop.db");
        exec::capture(&mut command, TIMEOUT)
    }
}
