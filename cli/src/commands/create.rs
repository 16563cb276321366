//! `lseq create`

use std::collections::{BTreeMap, BTreeSet};

use lamport_seq::__private::admin::{self, Created, Creation, Outcomes};
use lamport_seq::__private::{StoreHandleExt as _, Suggestion, check_headroom, has_refused_keys};
use lamport_seq::{Advance, Definition, Error, Headroom, SequenceName};
use serde_json::json;

use crate::connection::{Connection, IfMissing};
use crate::context::Context;
use crate::definition::{self, DefinitionArgs};
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};
use crate::report::on_the_same_store;
use crate::{headroom, refused_keys};

/// Create a sequence
///
/// Options and defaults follow PostgreSQL's CREATE SEQUENCE: an ascending sequence starts at 1 and
/// a descending one at -1. The definition is immutable, except that `lseq alter` can widen the
/// bounds and change the headroom.
///
/// Several sequences get the same definition, and share one wait for the cluster's disks. If one of
/// the names cannot be used, none is created.
///
/// A sequence is refused if it would repeat an ID in a column that the configuration file lists for
/// it under `[columns]`, or else in a table of the same name on the cluster. That can scan the whole
/// table. The sequence ends where the narrowest of these columns does. If a listed column cannot be
/// read, --start is required.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq create tickets --start 5001  Continue after existing IDs
  lseq create users teams           Create several sequences at once
  lseq create invoices --per-key    Count separately for each key
  lseq create quotes --headroom 50  Keep the gap after a restart of the cluster small

With --json:
  {"sequence":..,"created":true,"start_value":..,"increment_by":..,"min_value":..,
  "max_value":..,"strict":..} for each sequence, plus "per_key":true for a per-key one."#)]
pub(crate) struct Args {
    /// Sequence names
    #[arg(value_name = "NAME", required = true)]
    names: Vec<String>,
    /// Keep a separate counter for each key, starting at the key's first use; implies --strict
    #[arg(long)]
    per_key: bool,
    /// With skip-ahead, about how many IDs a restart of the cluster skips while demand is low. A
    /// larger burst waits for the cluster's disks [default: auto, which is a thousandth of the
    /// remaining IDs, from 100 to 1000000]
    #[arg(long, value_name = "IDS", value_parser = headroom::parse)]
    #[arg(allow_negative_numbers = true, conflicts_with = "per_key")]
    headroom: Option<Headroom>,
    #[command(flatten)]
    definition: DefinitionArgs,
    /// Succeed if the sequence already exists with the same definition
    #[arg(long)]
    if_not_exists: bool,
    /// Do not compare the sequence with the tables of the same name; if one stores its IDs, they can
    /// be issued again
    #[arg(long, hide_short_help = true)]
    ignore_table: bool,
}

impl Args {
    /// Creates the named sequences. After a partial failure, still prints those that are ready.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let builder = self.definition.strict_if(self.per_key).builder();
        let builder = builder.ignore_table(self.ignore_table);
        let definition =
            builder.headroom(self.headroom.unwrap_or_default()).build().map_err(Error::from)?;
        let names = parse_names(&self.names)?;
        // After a crash, wait until the sequences have skipped ahead, if the store requires that.
        let connection = context.connect_or(IfMissing::Create)?.after_skip()?;
        let catalog = connection.catalog();

        // An ordinary sequence named `tickets:acme` makes the key `acme` of `tickets` unusable.
        // Look for such names before creating anything, so that a failed read changes nothing.
        let mut unusable_keys = BTreeMap::new();
        if self.per_key {
            for name in &names {
                unusable_keys.insert(name, connection.wait(admin::unusable_keys(&catalog, name))?);
            }
        }

        let creation =
            Creation { definition, is_per_key: self.per_key, may_exist: self.if_not_exists };
        let created = connection.wait(creation.create_all(&catalog, &names));
        let (done, failure) =
            created.map_or_else(|error| (Vec::new(), Some(error)), Outcomes::split);
        if done.is_empty()
            && let Some(error) = failure
        {
            return Err(match self.definition.start() {
                Some(start) if !self.per_key => suggest_advance(error, start, &connection),
                _ => explain(error, creation, &connection),
            });
        }

        for created in done.iter().filter(|created| created.is_new) {
            if let Some(keys) = unusable_keys.get(&created.name) {
                warn_of_unusable_keys(keys, context.printer);
            }
        }
        let printed =
            done.iter().try_for_each(|created| show(created, definition, context.printer));
        warn_of_refused_keys(&done, context, &connection);
        if let Some(requested) = self.headroom {
            report_headroom(&done, requested, context, &connection);
        }

        if let Some(error) = failure {
            context.printer.important_warning(
                "only the listed sequences are ready; to create the rest, resolve the error below \
                 and repeat the command with --if-not-exists",
            );
            return Err(error.into());
        }
        super::check_output_of_change(printed)
    }
}

fn parse_names(arguments: &[String]) -> anyhow::Result<Vec<SequenceName>> {
    let mut names = Vec::new();
    let mut seen = BTreeSet::new();
    for argument in arguments {
        let name = super::name(argument)?;

        // Taking the number in `create orders 5001` for a name would start `orders` at 1.
        let is_number = argument.starts_with(|first: char| first.is_ascii_digit());
        if arguments.len() > 1 && (is_number || argument.contains('=')) {
            let message = format!("`{name}` looks like a setting instead of a sequence name");
            let hint = "nothing was changed; use an option such as --start, or create a sequence \
                with this name in a separate command";
            return Err(Failure::usage(message).hint(hint).into());
        }
        if !seen.insert(argument) {
            let hint = "nothing was changed; name each sequence once";
            return Err(Failure::usage(format!("`{name}` is named twice")).hint(hint).into());
        }
        names.push(name);
    }
    Ok(names)
}

/// Suggests `lseq advance` if the sequence exists, and has not reached the requested `start`.
fn suggest_advance(error: Error, start: i64, connection: &Connection) -> anyhow::Error {
    let (Error::AlreadyExists { sequence, .. } | Error::DefinitionMismatch { sequence, .. }) =
        &error
    else {
        return error.into();
    };
    let catalog = connection.client().catalog();
    let Ok(existing) = connection.wait(admin::inspect(&catalog, sequence)) else {
        return error.into();
    };

    let above = start.saturating_sub(existing.definition.increment_by().signum());
    let is_large = match connection.wait(catalog.advance(sequence, Advance::above(above).dry_run()))
    {
        Ok(advanced) if advanced.before != Some(advanced.after) => false,
        Err(Error::JumpTooFar { .. }) => true,
        _ => return error.into(),
    };
    let hint = format!(
        "nothing was changed; {} skips the IDs before {start}, which cannot be undone",
        Suggestion::AdvanceAbove { name: sequence.as_str(), above, is_large }
    );
    Failure::refused(error.to_string()).hint(hint).into()
}

/// Rewords the error for a per-key sequence whose name belongs to an ordinary one.
fn explain(error: Error, creation: Creation, connection: &Connection) -> anyhow::Error {
    let name = match &error {
        Error::AlreadyExists { sequence, .. } if creation.is_per_key => sequence,
        Error::Stopped(stop) if creation.is_per_key => &stop.sequence,
        _ => return error.into(),
    };

    match connection.wait(admin::inspect(&connection.catalog(), name)) {
        Ok(existing) if !existing.per_key => {
            let message = format!("`{name}` already exists as an ordinary sequence");
            let hint = "nothing was changed; choose another name, because an ordinary sequence \
                cannot become per-key, even after a drop";
            Failure::refused(message).hint(hint).into()
        }
        _ => error.into(),
    }
}

fn warn_of_unusable_keys(keys: &[SequenceName], printer: Printer) {
    for key in keys {
        printer.warning(&format!(
            "`{key}` can never be used as a key, because a dropped sequence has that name; use \
             another key, or a per-key sequence with another name"
        ));
    }
}

fn warn_of_refused_keys(sequences: &[Created], context: &Context, connection: &Connection) {
    let protection = connection.store.declaration();
    let refused = sequences.iter().filter(|created| has_refused_keys(&created.row, protection));
    let names: Vec<_> = refused.map(|created| created.name.clone()).collect();
    refused_keys::warn_of(context, connection, &names);
}

/// Tells the user where `--headroom` was not applied, or has no effect.
fn report_headroom(
    sequences: &[Created],
    requested: Headroom,
    context: &Context,
    connection: &Connection,
) {
    for found in sequences.iter().filter(|created| !created.is_new) {
        if let Some(warning) = describe_other_headroom(found, requested, connection) {
            context.printer.important_warning(&on_the_same_store(&warning, context));
        }
    }

    let is_stored = requested.ids().is_some() && sequences.iter().any(|created| created.is_new);
    if is_stored && matches!(headroom::has_effect(connection), Ok(false)) {
        headroom::note_no_effect(context.printer);
    }
}

/// Returns a warning unless an existing sequence has the `requested` headroom.
fn describe_other_headroom(
    Created { name, row, .. }: &Created,
    requested: Headroom,
    connection: &Connection,
) -> Option<String> {
    let kept = match connection.wait(admin::read_headroom(&connection.client().catalog(), name)) {
        Ok(stored) if stored == requested => return None,
        Ok(stored) => format!("keeps the headroom {}", headroom::text(stored)),
        Err(error) => format!("keeps its headroom, which could not be read ({error})"),
    };

    let advice = match check_headroom(name, row, requested) {
        Ok(()) => {
            let command = Suggestion::SetHeadroom { name: name.as_str(), headroom: requested };
            format!("to change that, run {command}")
        }
        Err(error) => error.to_string(),
    };
    Some(format!("`{name}` already exists, and {kept}; {advice}"))
}

fn show(created: &Created, requested: Definition, printer: Printer) -> Result<(), OutputError> {
    let Created { name, row, is_new } = created;
    // The sequence's columns may have limited it. An adopted row stores no definition.
    let definition =
        row.definition.filter(|stored| stored.end() != requested.end()).unwrap_or(requested);
    let object = json!({ "sequence": name.as_str(), "created": is_new });
    let object = definition::merge([object, json!(definition), definition::kind(row.is_per_key())]);

    let verb = if *is_new { "created" } else { "found" };
    let kind = if row.is_per_key() { " per-key" } else { "" };
    printer.answer(format!("{verb} {name}: {definition}{kind}"), &object)
}
