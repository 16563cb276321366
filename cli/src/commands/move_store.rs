//! `lseq move`

use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use lamport_seq::__private::cql::TableSchema;
use lamport_seq::__private::recovery::{Transfer, Transferred};
use lamport_seq::__private::settings::{self, Settings};
use lamport_seq::__private::text::visible_name;
use lamport_seq::recovery::RecoveryOptions;
use lamport_seq::store::cql::{CqlOptions, SchemaPlan};
use lamport_seq::{Error, StoreHandle};
use serde_json::json;

use super::init::{self, ReplicationArgs};
use crate::connection::{self, Connection, IfMissing};
use crate::context::Context;
use crate::dry_run::DryRunByDefault;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::{Console, counted};
use crate::printer::OutputError;
use crate::{duration, lost_writes};

/// Move all sequences and keys to another store
///
/// Initializes and protects the target as `lseq init` does, drops every sequence in this store so
/// that its clients stop, and continues each sequence and key in the target without a gap. Dropped
/// sequences stay dropped.
/// Leases and reservation records are not moved. Changes nothing without --execute. After an
/// interruption, run the same command again.
///
/// The target's password comes from LSEQ_TARGET_PASSWORD, LSEQ_TARGET_PASSWORD_FILE or their
/// configuration keys.
#[expect(clippy::doc_markdown, reason = "doc comments are help text")]
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq move --to cassandra://10.0.0.1/ids --rf 3  Preview a move to a cluster

With --json, one object per sequence:
  {"sequence":..,"value":..,"keys":..,"retired":..,"changed":..,"dry_run":..}.
value is null for a per-key sequence, and keys is null for any other."#)]
pub(crate) struct Args {
    /// The URL of the target store
    #[arg(long, value_name = "URL")]
    to: String,
    /// Move the sequences
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    dry_run: DryRunByDefault,
    #[command(flatten)]
    replication: ReplicationArgs,
    /// Time for running servers to report lost writes [default: 5s on a cluster without
    /// --watermark-store, otherwise 0s]
    #[arg(long, value_name = "TIME", value_parser = duration::of_any_length)]
    #[arg(requires = "execute", hide_short_help = true)]
    wait: Option<Duration>,
}

type CheckTarget<'a> = dyn Fn(&StoreHandle) -> Result<(), Error> + 'a;

impl Args {
    /// Moves all sequences to the store in `--to`. Without `--execute`, only prints the plan.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let settings = context.target_settings(&self.to)?;
        let source = context.connect_existing()?;
        let catalog = |connection: &Connection| connection.client().catalog();
        let mut options = RecoveryOptions::default();
        if let Some(time) = self.wait {
            options = options.wait(time);
        }
        let mut transfer = Transfer::new(&catalog(&source), &options, Console(context.printer));

        // In a dry run, this is `None` if the target store has not been initialized yet.
        let check_new = |target: &StoreHandle| {
            let recorded = None;
            source.wait(transfer.target_protection(target, recorded)).map(drop)
        };
        let target =
            self.connect(context, settings, &check_new).context("cannot use the target store")?;
        if target.as_ref().is_some_and(|target| target.store.location() == source.store.location())
        {
            let hint = "nothing was changed; pass another store with --to";
            return Err(Failure::usage("the target is the store itself").hint(hint).into());
        }

        match target.as_ref().map(catalog) {
            Some(target) if self.execute => source.wait(transfer.execute(&target)),
            target => source.wait(transfer.plan(target.as_ref())),
        }
        .map_err(explain)?;
        if transfer.sequences().is_empty() {
            let message = format!("found no sequences in {}", source.store.location());
            return Err(Failure::refused(message).hint("check the store's URL").into());
        }

        let printed =
            transfer.sequences().iter().try_for_each(|sequence| self.print(context, sequence));
        super::check_output(printed, self.execute)?;
        context.printer.note(if self.execute {
            "the sequences have moved; restart all clients with the URL of the new store, and back \
             it up, because no client host has evidence for it yet"
        } else {
            "nothing was changed: this was a dry run; pass --execute to apply it"
        });
        Ok(())
    }

    /// Connects to the target, and initializes it unless this is a dry run. Returns `None` if it is
    /// not initialized. `check_new` can refuse a cluster before its keyspace is created.
    fn connect(
        &self,
        context: &Context,
        settings: Settings,
        check_new: &CheckTarget<'_>,
    ) -> anyhow::Result<Option<Connection>> {
        let is_initialized = match settings.url.strip_prefix("sqlite:") {
            Some(path) => {
                self.replication.check_absent()?;
                Path::new(path).exists()
            }
            None => {
                let plan = self.initialize_cluster(context, &settings, check_new)?;
                plan.statements().next().is_none()
            }
        };

        if !is_initialized && !self.execute {
            return Ok(None);
        }
        context.connect_with(settings, IfMissing::create_if(self.execute)).map(Some)
    }

    /// Plans the target's schema, and applies the plan unless this is a dry run.
    fn initialize_cluster(
        &self,
        context: &Context,
        settings: &Settings,
        check_new: &CheckTarget<'_>,
    ) -> anyhow::Result<SchemaPlan> {
        if let Err(error) = CqlOptions::from_url(&settings.url) {
            return Err(Failure::usage(format!("--to: {error}")).hint(settings::URL_HINT).into());
        }

        let runner = context.runner(settings.timeout.unwrap_or(init::TIMEOUT))?;
        let store = connection::cluster(&runner, settings)?;
        let schema = runner.wait(TableSchema::inspect(&store, runner.remaining()))?;

        let adopt = false;
        let plan = schema.plan(self.replication.get(), adopt).map_err(|error| match error {
            Error::InvalidOption(message) => {
                let hint = "pass --rf with the number of replicas in each datacenter";
                Failure::usage(message).hint(hint).into()
            }
            error => anyhow::Error::from(error),
        })?;

        if plan.creates_journal() {
            check_new(&StoreHandle::new(store))?;
        }
        if self.execute {
            let applied = schema.create(&plan, runner.remaining(), |_: &str| ());
            runner.wait(applied).map_err(init::unfinished)?;
        }
        Ok(plan)
    }

    fn print(&self, context: &Context, sequence: &Transferred) -> Result<(), OutputError> {
        let Transferred { name, row, keys, is_live, is_done, .. } = sequence;
        let value = (!row.is_per_key()).then_some(row.timestamp.value);
        let keys = row.is_per_key().then_some(keys);

        let verb = if self.execute { "moved" } else { "would move" };
        let text = match value {
            _ if *is_done => "already in the target".to_owned(),
            Some(value) => format!("{verb} at {value}"),
            None => format!("{verb} with {}", counted(sequence.keys, "key")),
        };
        let state = if *is_live || *is_done { "" } else { ", and stays dropped" };

        let object = json!({
            "sequence": name.as_str(), "value": value, "keys": keys, "retired": !is_live,
            "changed": self.execute && !is_done, "dry_run": !self.execute,
        });
        context.printer.answer(format!("{}: {text}{state}", visible_name(name.as_str())), &object)
    }
}

fn explain(error: Error) -> anyhow::Error {
    match error {
        Error::AlreadyExists { sequence, location } => {
            let message =
                format!("the target {location} already has a sequence named `{sequence}`");
            let hint = "nothing was moved; choose an empty store, such as a new keyspace";
            Failure::refused(message).hint(hint).into()
        }
        error if error.is_retryable() || error.is_unknown() => {
            let hint = "run the same command again; it continues where this run has stopped";
            Failure::new(Exit::Unknown, "the move stopped").source(error).hint(hint).into()
        }
        error => lost_writes::refusal("move", error),
    }
}
