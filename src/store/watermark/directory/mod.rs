//! Watermarks on the host: a directory per scope, with a log file per sequence and one database
//! for all keys.
//!
//! A key has a log only if the database could not be used, so readers combine both.

mod call;
mod create;
#[cfg(feature = "sqlite")]
mod database;
mod key_logs;
mod log_file;
mod page;

use std::fs;
use std::path::PathBuf;

use tokio::time::Instant;

use self::call::{blocking, if_exists};
use super::key_scope::{is_key_scope, list_keys};
use super::log;
use crate::store::{DurableWatermark, StoreFuture, WatermarkStore};
use crate::values::SequenceName;

/// The file that holds the watermarks of keys, in the directory of their parent's scope.
const KEY_DATABASE: &str = "keys.db";

/// A [`WatermarkStore`] in a directory on a local disk, shared safely by the processes of a host.
///
/// Every write is synced to disk before it is acknowledged. Reading creates nothing. What root
/// creates in another user's directory belongs to that user.
///
/// The watermarks of keys share one SQLite database if the `sqlite` feature is enabled. Without it,
/// each key needs two files, and a database that `lseq` has written cannot be read. A
/// [`PerKeySequence`](crate::PerKeySequence) then needs a watermark store.
#[derive(Clone, Debug)]
pub struct WatermarkDirectory {
    root: PathBuf,
    #[cfg(feature = "sqlite")]
    databases: database::Databases,
}

impl WatermarkDirectory {
    /// Uses the directory at `path`, which the first write creates if necessary.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        let path = path.into();
        Self {
            root: std::path::absolute(&path).unwrap_or(path),
            #[cfg(feature = "sqlite")]
            databases: database::Databases::default(),
        }
    }

    pub(crate) fn directory(&self, scope: &str) -> PathBuf {
        self.root.join(log_file::file_name(scope))
    }

    /// Returns the path of the database for the keys of the sequences in `scope`, if it exists.
    pub(crate) fn find_key_database(
        &self,
        scope: &str,
        deadline: Instant,
    ) -> StoreFuture<'static, Option<PathBuf>> {
        // If the directory is inaccessible, reading a key's watermarks reports that.
        blocking(self.directory(scope).join(KEY_DATABASE), deadline, |path, _| {
            Ok(path.exists().then(|| path.to_owned()))
        })
    }

    fn log_path(&self, scope: &str, name: &SequenceName) -> PathBuf {
        log_file::path(&self.directory(scope), name)
    }

    /// Reads the watermarks of `name` from its log, which need not exist.
    fn read_log(
        &self,
        scope: &str,
        name: &SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'static, Vec<DurableWatermark>> {
        let path = self.log_path(scope, name);
        let name = name.clone();
        blocking(path, deadline, move |path, _| {
            Ok(log_file::read(path)?.remove(&name).unwrap_or_default())
        })
    }

    /// Returns the database for `scope` if that scope holds keys.
    #[cfg(feature = "sqlite")]
    fn database(&self, scope: &str) -> Option<std::sync::Arc<database::KeyDatabase>> {
        let parent = super::key_scope::parent_scope(scope)?;
        Some(self.databases.get(self.directory(parent)))
    }
}

impl WatermarkStore for WatermarkDirectory {
    fn watermark_location(&self) -> String {
        self.root.display().to_string()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            let mut found = Vec::new();

            #[cfg(feature = "sqlite")]
            if let Some(database) = self.database(scope) {
                let key = database.read(scope, name, self.log_path(scope, name), deadline).await?;
                found.extend(key.watermark);
                if !key.may_have_log {
                    return Ok(found);
                }
            }

            for watermark in self.read_log(scope, name, deadline).await? {
                watermark.merge_into(&mut found);
            }
            Ok(found)
        })
    }

    /// Records `watermark` durably. Keys go into a SQLite database if the build and the file system
    /// allow that. Everything else is appended to a log file.
    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            #[cfg(feature = "sqlite")]
            if let Some(database) = self.database(scope) {
                let outcome = database.raise(scope, name, watermark, deadline).await?;
                if outcome == database::RaiseOutcome::Committed {
                    return Ok(());
                }
            }

            let is_key = is_key_scope(scope);
            let path = self.log_path(scope, name);
            let name = name.clone();
            let append = blocking(path, deadline, move |path, until| {
                if is_key {
                    key_logs::append(path, &name, watermark, until)
                } else {
                    log_file::append(path, &log::encode_line(&name, &watermark), until)
                }
            });
            append.await
        })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        if is_key_scope(scope) {
            return list_keys(self, scope, deadline);
        }

        blocking(self.directory(scope), deadline, |directory, _| {
            let mut names = Vec::new();
            for path in log_file::list(directory)? {
                names.extend(log_file::read(&path?)?.into_keys());
            }
            Ok(names)
        })
    }

    fn scan_watermarks<'a>(
        &'a self,
        scope: &'a str,
        after: Option<&'a SequenceName>,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            let stored = page::Page::new();
            #[cfg(feature = "sqlite")]
            let stored = match self.database(scope) {
                Some(database) => database.scan(scope, after, deadline).await?,
                None => stored,
            };

            let after = after.cloned();
            let end = page::end(&stored);
            let logged = blocking(self.directory(scope), deadline, move |directory, _| {
                key_logs::scan(directory, after.as_ref(), end)
            });
            Ok(page::first(logged.await?.into_iter().chain(stored)))
        })
    }

    fn recent_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let mut names = Vec::new();
            #[cfg(feature = "sqlite")]
            if let Some(database) = self.database(scope) {
                names = database.recent(scope, deadline).await?;
            }

            let logged = blocking(self.directory(scope), deadline, |directory, _| {
                key_logs::recent(directory)
            });
            for name in logged.await? {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
            Ok(names)
        })
    }

    fn exists(&self, deadline: Instant) -> StoreFuture<'_, bool> {
        // With the final dot, anything but a directory is an error.
        blocking(self.root.clone(), deadline, |root, _| {
            Ok(if_exists(fs::metadata(root.join(".")))?.is_some())
        })
    }

    fn as_directory(&self) -> Option<&WatermarkDirectory> {
        Some(self)
    }
}
