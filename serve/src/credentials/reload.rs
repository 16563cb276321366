//! Reloads the password and certificate when their files change.
//!
//! Files are polled and compared by content. Unlike modification times or inotify, this also works
//! when Kubernetes updates a secret by swapping a symlink.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwapOption;
use lamport_seq::__private::concurrent::spawn_blocking;
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_rustls::rustls::pki_types::UnixTime;

use super::password::{self, Password};
use super::tls::Tls;
use crate::config::Config;
use crate::error::Error;
use crate::options::TlsFiles;

const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The current credentials. A reload replaces a value but never removes it.
pub(crate) struct Credentials {
    pub(crate) password: ArcSwapOption<Password>,
    pub(crate) tls: ArcSwapOption<Tls>,
}

/// Triggers a reload of a server's password and certificate files.
#[derive(Clone, Debug)]
pub struct ReloadHandle(Arc<Notify>);

impl ReloadHandle {
    /// Requests a reload without waiting for it. The server also checks the files every two
    /// seconds.
    ///
    /// An invalid file is logged and leaves the previous value in use. Open connections are not
    /// affected.
    pub fn reload(&self) {
        self.0.notify_one();
    }
}

/// Keeps [`Credentials`] in sync with their files.
#[derive(Clone)]
pub(crate) struct Reloader {
    pub(crate) credentials: Arc<Credentials>,
    pub(crate) handle: ReloadHandle,
    password_file: Option<PathBuf>,
    tls_files: Option<TlsFiles>,
    /// The warnings of the previous poll, which are not logged again.
    warnings: Vec<String>,
}

impl Reloader {
    /// Loads the initial credentials. Blocks the thread.
    pub(crate) fn load(config: &Config) -> Result<Self, Error> {
        let from_file = config.password_file.as_deref().map(password::read_file).transpose()?;
        let password = from_file.as_deref().or(config.options.password.as_deref());
        let tls_files = config.options.tls.clone();
        let credentials = Credentials {
            password: ArcSwapOption::from_pointee(password.map(Password::new)),
            tls: ArcSwapOption::from_pointee(tls_files.as_ref().map(Tls::read).transpose()?),
        };
        Ok(Self {
            credentials: Arc::new(credentials),
            handle: ReloadHandle(Arc::default()),
            // Only regular files are reloaded, because a pipe can be read only once.
            password_file: config.password_file.clone().filter(|file| file.is_file()),
            tls_files: tls_files.filter(|files| files.certificate.is_file() && files.key.is_file()),
            warnings: Vec::new(),
        })
    }

    /// Reloads periodically and on request, until the future is dropped.
    pub(crate) async fn run(mut self) {
        while self.password_file.is_some() || self.credentials.tls.load().is_some() {
            let Some(polled) = spawn_blocking(|| self.poll()).output().await else { return };
            self = polled;
            if timeout(POLL_INTERVAL, self.handle.0.notified()).await.is_ok() {
                // An explicit reload reports every problem again.
                self.warnings.clear();
            }
        }
    }

    fn poll(mut self) -> Self {
        let results = [("password", self.reload_password()), ("certificate", self.reload_tls())];
        let mut warnings = Vec::new();
        for (what, result) in results {
            let failed = metrics::gauge!("lamport_seq_server_reload_failed", "credential" => what);
            failed.set(u8::from(result.is_err()));
            if let Err(error) = result {
                warnings.push(format!("cannot reload the {what}, using the previous one: {error}"));
            }
        }

        if let Some(expiry) = self.credentials.tls.load().as_deref().and_then(Tls::expiry) {
            metrics::gauge!("lamport_seq_server_certificate_expiry_timestamp_seconds")
                .set(Duration::from_secs(expiry.as_secs()));
            if expiry < UnixTime::now() {
                warnings.push("the TLS certificate has expired; replace its file".to_owned());
            }
        }

        for warning in warnings.iter().filter(|warning| !self.warnings.contains(warning)) {
            tracing::warn!("{warning}");
        }
        self.warnings = warnings;
        self
    }

    fn reload_password(&self) -> Result<(), Error> {
        let Some(file) = &self.password_file else { return Ok(()) };
        let current = &self.credentials.password;
        let new = password::read_file(file)?;
        if current.load().as_ref().is_none_or(|old| !old.matches(new.as_bytes())) {
            current.store(Some(Arc::new(Password::new(&new))));
            tracing::info!("reloaded the password");
        }
        Ok(())
    }

    fn reload_tls(&self) -> Result<(), Error> {
        let Some(files) = &self.tls_files else { return Ok(()) };
        let current = &self.credentials.tls;
        let new = Tls::read(files)?;
        if current.load().as_ref().is_none_or(|old| old.chain != new.chain) {
            current.store(Some(Arc::new(new)));
            tracing::info!("reloaded the certificate");
        }
        Ok(())
    }
}
