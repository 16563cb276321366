//! Copies, restores and destroys the files of a deployment on SQLite.

use std::fs;
use std::path::Path;

use anyhow::Result;
use crc::{CRC_64_XZ, Crc};
use rusqlite::backup::Progress;
use rusqlite::{Connection, MAIN_DB};

use super::deployment::{Deployment, Host};

/// The instance of every SQLite store.
const NIL: &str = "00000000-0000-0000-0000-000000000000";

impl Deployment {
    pub(super) fn store_file(&self) -> String {
        self.store.strip_prefix("sqlite:").unwrap().to_owned()
    }

    pub(super) fn independent_file(&self) -> String {
        self.set_up.independent.clone().unwrap()
    }

    pub(super) fn copy(&mut self, file: &str, snapshot: &str) -> Result<()> {
        self.log(format!("sqlite3 {file} '.backup {snapshot}'"));
        let database = Connection::open(self.path(file))?;
        Ok(database.backup(MAIN_DB, self.path(snapshot), None::<fn(Progress)>)?)
    }

    /// Restores a snapshot through SQLite's backup API, which is safe while servers run.
    pub(super) fn restore(&mut self, file: &str, snapshot: &str) -> Result<()> {
        self.log(format!("sqlite3 {file} '.restore {snapshot}'"));
        let mut database = Connection::open(self.path(file))?;
        Ok(database.restore(MAIN_DB, self.path(snapshot), None::<fn(Progress)>)?)
    }

    pub(super) fn copy_store(&mut self, snapshot: &str) -> Result<()> {
        self.copy(&self.store_file(), snapshot)
    }

    pub(super) fn restore_online(&mut self, snapshot: &str) -> Result<()> {
        self.restore(&self.store_file(), snapshot)
    }

    /// Replaces the store's file with a snapshot. No server may be running.
    pub(super) fn replace_file(&mut self, snapshot: &str) -> Result<()> {
        self.remove_database(&self.store_file())?;
        self.log(format!("cp {snapshot} {}", self.store_file()));
        fs::copy(self.path(snapshot), self.path(&self.store_file()))?;
        Ok(())
    }

    /// Deletes a database. No server may be running.
    pub(super) fn remove_database(&mut self, file: &str) -> Result<()> {
        self.log(format!("rm {file}*"));
        for suffix in ["", "-wal", "-shm"] {
            let path = self.path(&format!("{file}{suffix}"));
            if path.try_exists()? {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Gives a host an empty watermark directory.
    pub(super) fn replace_directory(&mut self, host: Host) -> Result<()> {
        self.log(format!("rm -r {host}; mkdir {host}"));
        let directory = self.path(&host.to_string());
        fs::remove_dir_all(&directory)?;
        Ok(fs::create_dir(directory)?)
    }

    /// Attributes all watermarks to another store instance. On a cluster, new tables have that
    /// effect, but the instance of a SQLite store never changes. A journal entry has the instance
    /// only in its scope. No server may be running.
    pub(super) fn relabel_watermarks(&mut self, number: u32) -> Result<()> {
        let old = format!("{number:08x}-1111-4111-8111-111111111111");
        self.log(format!("# Change the instance of all watermarks from nil to {old}"));
        for file in self.set_up.independent.iter().chain([&self.store_file()]) {
            let store = self.path(file);
            if store.try_exists()? {
                relabel_database(&store, "watermarks", &old)?;
            }
        }
        let store = self.path("").canonicalize()?.join(self.store_file());
        for host in &self.hosts {
            for journal in ["journal/drops", "journal/departures"] {
                let [from, to] = [NIL, &old].map(|instance| {
                    let scope = format!("{journal}/{instance}/sqlite:{}", store.display());
                    self.path(&format!("{host}/{}", directory_name(&scope)))
                });
                if from.try_exists()? {
                    fs::rename(from, to)?;
                }
            }
            for scope in fs::read_dir(self.path(&host.to_string()))? {
                let scope = scope?;
                if scope.file_name().to_string_lossy().starts_with("journal_") {
                    continue;
                }
                for file in fs::read_dir(scope.path())? {
                    let path = file?.path();
                    if path.ends_with("keys.db") {
                        relabel_database(&path, "scopes", &old)?;
                    } else if path.extension().is_some_and(|extension| extension == "wm") {
                        relabel_log(&path, &old)?;
                    }
                }
            }
        }
        Ok(())
    }
}

/// Relabels the watermarks in a database, and the scopes of keys in the table `scopes`.
fn relabel_database(path: &Path, scopes: &str, old: &str) -> Result<()> {
    let database = Connection::open(path)?;
    if !database.table_exists(None, "watermarks")? {
        return Ok(());
    }
    let lineage = if database.column_exists(None, "watermarks", "lineage")? {
        format!(", lineage = replace(lineage, '{NIL}/', '{old}/') WHERE scope NOT LIKE 'journal/%'")
    } else {
        String::new()
    };
    Ok(database.execute_batch(&format!(
        "UPDATE watermarks SET watermark = replace(watermark, ' {NIL} ', ' {old} '){lineage};
         UPDATE {scopes} SET scope = replace(scope, '{NIL}', '{old}')"
    ))?)
}

fn checksum(text: &str) -> String {
    format!("{:016x}", Crc::<u64>::new(&CRC_64_XZ).checksum(text.as_bytes()))
}

/// Returns the name of a scope's directory on a host.
fn directory_name(scope: &str) -> String {
    let prefix = scope.chars().take(48).map(|c| if c.is_ascii_alphanumeric() { c } else { '_' });
    format!("{}-{}", prefix.collect::<String>(), checksum(scope))
}

fn relabel_log(path: &Path, old: &str) -> Result<()> {
    let record = |(_, body): (&str, &str)| {
        let body = body.replace(&format!(" {NIL} "), &format!(" {old} "));
        format!("\n{}\t{body}\n", checksum(&body))
    };
    let log = fs::read_to_string(path)?;
    let records = log.lines().filter_map(|line| line.split_once('\t')).map(record);
    Ok(fs::write(path, records.collect::<String>())?)
}
