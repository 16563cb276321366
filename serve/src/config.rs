//! The extensible server configuration.

use std::collections::HashMap;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::time::Duration;

use lamport_seq::{PerKeySequence, SequenceName};

use crate::error::Error;
use crate::options::{Options, invalid, within};

const MIB: usize = 1024 * 1024;
/// The block sizes that a generator accepts.
const BLOCK_SIZES: RangeInclusive<u64> = 1..=1 << 30;
const KEY_CACHE_SIZES: RangeInclusive<usize> = 1..=10_000_000;

/// The configuration for [`Server::bind_with`](crate::Server::bind_with): [`Options`] plus further
/// settings.
#[derive(Clone, Debug)]
#[must_use]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct Config {
    pub(crate) options: Options,
    pub(crate) password_file: Option<PathBuf>,
    no_tls: bool,
    pub(crate) public_metrics: bool,
    pub(crate) allow_create: bool,
    pub(crate) idle_timeout: Option<Duration>,
    pub(crate) http_idle_timeout: Duration,
    pub(crate) client_memory: usize,
    /// Block size limits by sequence. The key `None` applies to all other sequences.
    pub(crate) block_sizes: HashMap<Option<SequenceName>, RangeInclusive<u64>>,
    pub(crate) key_cache: usize,
    pub(crate) install_recorder: bool,
    pub(crate) accepted_findings: Vec<String>,
}

impl Config {
    /// Creates a configuration with defaults for everything that `options` does not cover.
    pub fn new(options: Options) -> Self {
        Self {
            options,
            password_file: None,
            no_tls: false,
            public_metrics: false,
            allow_create: false,
            idle_timeout: None,
            http_idle_timeout: Duration::from_secs(60),
            client_memory: 64 * MIB,
            block_sizes: HashMap::new(),
            key_cache: PerKeySequence::DEFAULT_CACHE_SIZE,
            install_recorder: false,
            accepted_findings: Vec::new(),
        }
    }

    /// Reads the password from a file and reloads it when the file changes. Overrides
    /// [`Options::password`].
    pub fn password_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.password_file = Some(path.into());
        self
    }

    /// Allows a password on a non-loopback address without [`Options::tls`].
    pub fn no_tls(mut self, allowed: bool) -> Self {
        self.no_tls = allowed;
        self
    }

    /// Serves `/metrics` without the password. This is off by default, because metrics reveal the
    /// names of sequences and how fast they advance.
    pub fn public_metrics(mut self, public: bool) -> Self {
        self.public_metrics = public;
        self
    }

    /// Lets HTTP clients create the sequences that are missing. This is off by default.
    pub fn allow_create(mut self, allowed: bool) -> Self {
        self.allow_create = allowed;
        self
    }

    /// Closes Redis and PostgreSQL connections that are idle for this long, 1 ms to 24 h. By
    /// default they stay open.
    pub fn idle_timeout(mut self, timeout: Duration) -> Self {
        self.idle_timeout = Some(timeout);
        self
    }

    /// Closes HTTP connections that are idle for this long, 1 ms to 24 h. The default is 60 s.
    pub fn http_idle_timeout(mut self, timeout: Duration) -> Self {
        self.http_idle_timeout = timeout;
        self
    }

    /// Limits the memory that all connections together hold in queued commands, prepared statements
    /// and unsent responses, beyond a small allowance each. The minimum is 1 MiB, and the default
    /// is 64 MiB.
    pub fn client_memory(mut self, bytes: usize) -> Self {
        self.client_memory = bytes;
        self
    }

    /// Sets the minimum and maximum block size, 1 to 2^30, for sequences without their own limits.
    /// The default is 100 to 2^20.
    pub fn default_block_sizes(mut self, sizes: RangeInclusive<u64>) -> Self {
        self.block_sizes.insert(None, sizes);
        self
    }

    /// Sets the minimum and maximum block size of one sequence, 1 to 2^30.
    pub fn block_sizes(mut self, sequence: SequenceName, sizes: RangeInclusive<u64>) -> Self {
        self.block_sizes.insert(Some(sequence), sizes);
        self
    }

    /// Sets how many keys of each per-key sequence stay in memory, 1 to 10,000,000. The default is
    /// 10,000. Evicting a key burns no IDs, but its next request needs one more read.
    pub fn key_cache(mut self, keys: usize) -> Self {
        self.key_cache = keys;
        self
    }

    /// Installs a process-wide [`metrics`] recorder that backs `/metrics`, unless one exists.
    ///
    /// This is off by default so that the application can install its own recorder. `/metrics` then
    /// has only the gauges of the server's current state.
    pub fn install_recorder(mut self, install: bool) -> Self {
        self.install_recorder = install;
        self
    }

    /// Leaves the `lseq doctor` findings with these IDs off the status page.
    pub fn accept_findings(mut self, ids: Vec<String>) -> Self {
        self.accepted_findings = ids;
        self
    }

    /// Validates the configuration without reading any file.
    ///
    /// # Errors
    ///
    /// Returns an error that names the first invalid setting.
    pub fn check(&self) -> Result<(), Error> {
        let mut options = self.options.clone();
        // `Options::check` requires a password for a non-loopback address, but does not know about
        // the password file. If there is such a file, waive the requirement in this copy.
        options.no_password |= self.password_file.is_some();
        options.check()?;

        let has_password = options.password.is_some() || self.password_file.is_some();
        let must_use_loopback = has_password && options.tls.is_none() && !self.no_tls;
        if must_use_loopback && let Some(address) = options.remote_address() {
            return Err(Error::NoTls(address));
        }

        if self.client_memory < MIB {
            return Err(invalid("the client memory limit is below the minimum of 1 MiB"));
        }

        let timeouts = Duration::from_millis(1)..=Duration::from_hours(24);
        if self.idle_timeout.is_some_and(|timeout| !timeouts.contains(&timeout)) {
            return Err(invalid("the idle timeout must be between 1ms and 24h"));
        }
        if !timeouts.contains(&self.http_idle_timeout) {
            return Err(invalid("the HTTP idle timeout must be between 1ms and 24h"));
        }

        within("key cache size", &self.key_cache, &KEY_CACHE_SIZES)?;
        for (name, sizes) in &self.block_sizes {
            self.check_block_sizes(name.as_ref(), sizes)?;
        }
        Ok(())
    }

    /// Validates the block sizes of the sequence `name`, or the default ones.
    fn check_block_sizes(
        &self,
        name: Option<&SequenceName>,
        sizes: &RangeInclusive<u64>,
    ) -> Result<(), Error> {
        within("maximum block size", sizes.end(), &BLOCK_SIZES)?;
        within("minimum block size", sizes.start(), &(1..=*sizes.end()))?;

        if let Some(view) = self.options.views.iter().find(|view| Some(&view.name) == name) {
            return Err(invalid(format!(
                "`{}` is a view; set the block size of `{}` instead",
                view.name, view.sequence
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::TlsFiles;

    #[test]
    fn password_beyond_loopback_requires_tls_or_an_opt_out() {
        let on_each_protocol = |address: &str| {
            let address = address.parse().ok();
            let base = Options { password: Some("secret".to_owned()), ..Options::default() };
            [
                Options { redis: address, ..base.clone() },
                Options { postgres: address, ..base.clone() },
                Options { http: address, ..base },
            ]
        };
        for options in on_each_protocol("127.0.0.1:0") {
            Config::new(options).check().unwrap();
        }

        for options in on_each_protocol("0.0.0.0:0") {
            let without_password = Options { password: None, no_password: true, ..options.clone() };
            let from_file = Config::new(without_password.clone()).password_file("password");
            for config in [Config::new(options.clone()), from_file] {
                assert!(matches!(config.check(), Err(Error::NoTls(_))), "{config:?}");
                config.no_tls(true).check().unwrap();
            }

            let tls = Some(TlsFiles { certificate: "cert.pem".into(), key: "key.pem".into() });
            Config::new(Options { tls, ..options }).check().unwrap();
            Config::new(without_password).check().unwrap();
        }
    }
}
