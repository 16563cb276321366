//! Source connection arguments and password lookup.

use std::sync::Mutex;

use lamport_seq::__private::settings::{Config, password_variable};
use lamport_seq::__private::text::{self, SqlUrl, has_password};
use lamport_seq_migrate::{Progress, Source, SourceOptions, connect_shards};

use super::Context;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::progress;
use crate::runner::Runner;

const PASSWORD_HINT: &str = "remove the password from the URL and set PGPASSWORD or PGPASSFILE \
     (PostgreSQL), MYSQL_PWD (MySQL), or LSEQ_SOURCE_PASSWORD_FILE (either)";

#[expect(clippy::doc_markdown, reason = "doc comments are used as help text")]
#[derive(clap::Args, Debug)]
pub(super) struct SourceArgs {
    /// Database that currently issues the IDs [env: LSEQ_SOURCE]
    ///
    /// postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE (also MariaDB), sqlite:FILE or
    /// csv:FILE. The password is read from LSEQ_SOURCE_PASSWORD, LSEQ_SOURCE_PASSWORD_FILE,
    /// PGPASSWORD, PGPASSFILE or MYSQL_PWD. Repeat the option for each shard: databases with the
    /// same tables that share one ID space.
    #[arg(long, value_name = "URL")]
    source: Vec<String>,
    /// Allow the source to be a replica, which may lag behind the primary
    #[arg(long)]
    replica: bool,
}

impl SourceArgs {
    /// Makes suggested commands repeat `--source`, unless that would print a password.
    pub(super) fn add_to_hints(&self, context: &Context) {
        if !self.source.iter().any(|url| has_password(url)) {
            context.source.get_or_init(|| self.source.clone());
        }
    }

    /// Connects to the source database, and returns it with the runner that drives its requests.
    /// Several URLs name the shards of one source, which share a password.
    pub(super) fn connect(self, context: &Context) -> anyhow::Result<(Source, Runner)> {
        let timeout = context.timeout()?;
        let mut urls = self.source;
        if urls.is_empty() {
            urls.push(context.config()?.get("source")?.ok_or_else(|| {
                Failure::usage("no source specified")
                    .hint(format!("pass --source or set LSEQ_SOURCE: {}", Source::URLS))
            })?);
        }
        if urls.iter().any(|url| has_password(url)) {
            let message = "the source URL contains a password, which would be visible in process \
                 lists and shell history";
            return Err(Failure::usage(message).hint(PASSWORD_HINT).into());
        }

        let mut options = SourceOptions::default().timeout(timeout).replica(self.replica);
        options = options.on_progress(bar(context.printer));
        if let Some(password) = password(&urls[0], context.config()?)? {
            options = options.password(password);
        }

        let runner = context.runner(timeout)?;
        let source = match &urls[..] {
            [url] => runner.wait(Source::connect(url, options))?,
            shards => runner.wait(connect_shards(shards, options))?,
        };
        Ok((source, runner))
    }
}

/// Reads the source's password, falling back to `MYSQL_PWD` for MySQL. The PostgreSQL driver reads
/// its own variables.
fn password(url: &str, config: &Config) -> Result<Option<String>, lamport_seq::Error> {
    if let Some(password) = config.password("source_password")?.text {
        return Ok(Some(password));
    }
    let is_mysql = text::value(url).ok().and_then(SqlUrl::split).is_some_and(SqlUrl::is_mysql);
    if is_mysql { password_variable("MYSQL_PWD") } else { Ok(None) }
}

/// Returns a callback that draws a progress bar on a terminal.
fn bar(printer: Printer) -> impl Fn(Progress) {
    let shown = Mutex::new(None);
    move |Progress { unit, done, total }| {
        let Ok(mut shown) = shown.lock() else { return };
        if done >= total {
            *shown = None;
            return;
        }
        let bar = shown.get_or_insert_with(|| progress::Progress::of_count(printer));
        bar.update(done, total, unit);
    }
}
