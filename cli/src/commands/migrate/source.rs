//! Which database is left behind, and with which password.

use std::sync::Mutex;
use std::time::Duration;

use lamport_seq::text;
use lamport_seq_migrate::{Progress, Source, SourceOptions};

use super::Context;
use crate::client::Runner;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::{input, progress, secret};

const PASSWORDS: &str = "write postgres://USER@HOST/DATABASE, and the password into PGPASSWORD or the file that PGPASSFILE \
    names; for mysql:// into MYSQL_PWD; LSEQ_SOURCE_PASSWORD_FILE names a file for either";

#[expect(clippy::doc_markdown, reason = "the comment is a help text")]
#[derive(clap::Args, Debug)]
pub(super) struct SourceArgs {
    /// The database that gives the ids today [env: LSEQ_SOURCE]
    ///
    /// postgres://USER@HOST/DATABASE, mysql://USER@HOST/DATABASE (MariaDB too), sqlite:FILE or csv:FILE. The password
    /// comes from PGPASSWORD, PGPASSFILE or MYSQL_PWD, or from the file that LSEQ_SOURCE_PASSWORD_FILE names.
    #[arg(long, value_name = "URL")]
    source: Option<String>,
    /// Read a replica of that database, which may be behind it
    #[arg(long)]
    replica: bool,
}

impl SourceArgs {
    pub(super) fn connect(self, context: &Context) -> anyhow::Result<(Source, Runner)> {
        let timeout = context.timeout()?;
        let url = match self.source {
            Some(url) => url,
            None => input::variable("LSEQ_SOURCE")?.ok_or_else(|| {
                Failure::usage("no source is given")
                    .hint(format!("--source or LSEQ_SOURCE names it: {}", Source::URLS))
            })?,
        };
        if secret::credentials(&url).is_some() {
            let message = "the source's URL holds a password, which process lists and shell histories would show";
            return Err(Failure::usage(message).hint(PASSWORDS).into());
        }
        let mut options = SourceOptions::default().timeout(timeout).replica(self.replica);
        options = options.on_progress(bar(context.printer));
        if let Some(password) = password(&url, timeout)? {
            options = options.password(password);
        }
        let runner = context.runner(timeout)?;
        let source = runner.wait(Source::connect(&url, options))?;
        Ok((source, runner))
    }
}

/// The password from a file of ours, which wins over what the database's own variables say. PostgreSQL's client reads its own.
fn password(url: &str, patience: Duration) -> Result<Option<String>, Failure> {
    if let Some(file) = input::path_variable("LSEQ_SOURCE_PASSWORD_FILE")? {
        return input::read_password(&file, patience).map(Some);
    }
    let url = text::value(url).unwrap_or_default().to_ascii_lowercase();
    let is_mysql = url.starts_with("mysql:") || url.starts_with("mariadb:");
    if is_mysql { input::password_variable("MYSQL_PWD") } else { Ok(None) }
}

/// Shows how far a step has come, where a person watches.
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
