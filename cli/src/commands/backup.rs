//! `lseq backup`
//!
//! A backup must not record a row that is behind the IDs already issued. Each row is therefore
//! first compared with its evidence.

use std::collections::BTreeSet;
use std::io::{BufWriter, Write};
use std::path::PathBuf;

use anyhow::Context as _;
use lamport_seq::__private::admin::{self, Batch};
use lamport_seq::__private::recovery::{Concern, Input as _, KeyValues, Plan, RecoveryRun};
use lamport_seq::__private::text::atomic_write;
use lamport_seq::recovery::{Action, RecoveryOptions};
use lamport_seq::store::StoreErrorKind;
use lamport_seq::{Catalog, Error, SequenceInfo};
use serde_json::{Value, json};

use super::status;
use crate::backup::Writer;
use crate::connection::Connection;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::{Console, counted};
use crate::status_line;
use crate::{definition, lost_writes, target};

/// Write all sequences and keys to a file
///
/// `lseq recover --from FILE` reads the file. Clients can keep running, but the backup then lacks
/// their later reservations. The file appears only when it is complete. An existing file is never
/// replaced, and a store that has lost writes is refused. A sequence that is stopped by itself is
/// marked in the file, so that a recovery from it adds a margin.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq backup ids.jsonl

With --json, unless FILE is `-`: {"file":..,"sequences":..,"keys":..}."#)]
pub(crate) struct Args {
    /// The file to create, or `-` for standard output
    file: PathBuf,
}

impl Args {
    /// Writes all sequences and keys to a new file, or to standard output if the name is `-`.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let file = self.file.display();
        let is_piped = self.file.as_os_str() == "-";
        if !is_piped && self.file.symlink_metadata().is_ok() {
            let hint = "nothing was changed; choose another name, such as one with the date";
            return Err(Failure::refused(format!("{file} already exists")).hint(hint).into());
        }

        // After a crash, wait until the sequences have skipped ahead, if the store requires that.
        let connection = context.connect_existing()?.after_skip()?;
        let sequences = loop {
            let sequences = healthy_sequences(&connection, Console(context.printer))?;
            // If the cluster crashed meanwhile, rows may have been read before they skipped ahead,
            // and be behind issued IDs. Read them again if there was a skip to wait for (S25).
            if connection.wait(admin::await_skip(&connection.client().catalog()))?.is_zero() {
                break sequences;
            }
        };

        for Saved { info, .. } in sequences.iter().filter(|saved| saved.is_stopped) {
            let hint = lost_writes::hint();
            context.printer.warning(&format!("`{}` is saved as stopped; {hint}", info.name));
        }

        let write = |output: &mut dyn Write| write(&connection, &sequences, context, output);
        if is_piped {
            write(&mut status_line::Stdout).context("cannot write the backup")?;
            return Ok(());
        }

        let keys = atomic_write::create_with(&self.file, |file| write(file))
            .with_context(|| format!("cannot write {file}"))?;

        let object =
            json!({ "file": file.to_string(), "sequences": sequences.len(), "keys": keys });
        let text = format!(
            "wrote {} and {} to {file}",
            counted(sequences.len() as u64, "sequence"),
            counted(keys, "key")
        );
        super::check_output_of_change(context.printer.answer(text, &object))
    }
}

/// A sequence to back up.
struct Saved {
    info: SequenceInfo,
    /// The tag of the store that the sequence was moved to.
    moved_to: Option<String>,
    is_stopped: bool,
}

impl Saved {
    async fn read(catalog: Catalog, plan: &Plan, is_stopped: bool) -> Result<Self, Error> {
        let evidence = &plan.evidence;
        let moved_to = evidence.moved_to().map(|tag| tag.to_string());
        if !is_stopped {
            return Ok(Self { info: catalog.get(&evidence.name).await?, moved_to, is_stopped });
        }

        // The backup may outlive the other evidence, so it takes the furthest value of all.
        let mut info = admin::inspect(&catalog, &evidence.name).await?;
        info.rollback = None;
        for seen in evidence.contradictions() {
            let ascends = info.definition.increment_by() > 0;
            let value = &mut info.timestamp.value;
            *value = if ascends { seen.value.max(*value) } else { seen.value.min(*value) };
        }
        Ok(Self { info, moved_to, is_stopped })
    }
}

/// Returns all sequences, unless the evidence shows a loss that may have affected any of them.
fn healthy_sequences(connection: &Connection, console: Console) -> anyhow::Result<Vec<Saved>> {
    let catalog = connection.client().catalog();
    // Disregard the watermarks of an unrelated store with the same name, which would otherwise
    // block the backup.
    let options = RecoveryOptions::default().own_watermarks(true).omit_dropped_records();
    let mut recovery = RecoveryRun::with_input(&catalog, options, console);

    // Planning a recovery compares every row with its evidence. The plan is never executed.
    let planned = connection.wait(recovery.survey());
    check_reachable(&recovery)?;
    planned?;
    let stopped: BTreeSet<_> = recovery.stopped_alone().collect();
    let checked = recovery.check_healthy(|name| stopped.contains(name));
    checked.map_err(|error| lost_writes::refusal("back up", error))?;

    let plans: Vec<_> = recovery.plans().flat_map(|(_, plan)| plan).collect();
    if let Some(plan) = plans.iter().find(|plan| plan.evidence.is_moving()) {
        let message = format!("cannot back up sequence `{}`", plan.evidence.name);
        return Err(Failure::refused(message).hint(Concern::Moving.to_string()).into());
    }

    // A sequence that was dropped or belongs to another store may have evidence but no row.
    let stored =
        plans.into_iter().filter(|plan| plan.evidence.row.is_some() || plan.action != Action::Skip);
    let sequences = Batch::new(&catalog).try_run(stored, |catalog, plan| {
        Saved::read(catalog, plan, stopped.contains(&plan.evidence.name))
    });
    let sequences = connection.wait(sequences)?;

    if sequences.is_empty() {
        let message = format!("found no sequences in {}", connection.store.location());
        return Err(Failure::refused(message).hint("nothing was written; check the store").into());
    }
    Ok(sequences)
}

/// Fails if a source of evidence did not respond, so that an outage gets its own exit code.
fn check_reachable(recovery: &RecoveryRun<Console>) -> Result<(), Failure> {
    let plans = recovery.plans().flat_map(|(_, plan)| plan);
    let unreadable = plans.flat_map(|plan| &plan.evidence.unreadable).chain(recovery.unlisted());

    for source in unreadable {
        if matches!(source.error.kind(), StoreErrorKind::NotApplied | StoreErrorKind::Unknown) {
            let hint = "nothing was written; retry once that database responds";
            return Err(Failure::new(Exit::Unavailable, source.to_string()).hint(hint));
        }
    }
    Ok(())
}

/// Writes the backup, and returns the number of keys.
fn write(
    connection: &Connection,
    sequences: &[Saved],
    context: &Context,
    output: &mut dyn Write,
) -> anyhow::Result<u64> {
    let mut stored_keys = read_keys(connection, sequences, context)?.into_iter();
    let mut writer = Writer::new(BufWriter::new(output), connection.store.location())?;
    let store_tag = connection.wait(admin::store_tag(&connection.catalog()))?.to_string();

    let read_headroom =
        async |catalog, saved: &Saved| admin::read_headroom(&catalog, &saved.info.name).await;
    let catalog = connection.client().catalog();
    let headrooms = connection.wait(Batch::new(&catalog).try_run(sequences, read_headroom))?;

    let mut keys = 0;
    for (Saved { info: sequence, moved_to, is_stopped }, headroom) in
        sequences.iter().zip(headrooms)
    {
        let created = sequence.created.map(|id| id.to_string());
        let origin = json!({ "created": created, "store_tag": store_tag, "moved_to": moved_to });
        let headroom = headroom.ids().map_or_default(|ids| json!({ "headroom": ids }));
        let stop = if *is_stopped { json!({ "stopped": true }) } else { Value::Null };
        writer.line(&definition::merge([status::object(sequence), origin, headroom, stop]))?;
        let Some(values) = sequence.per_key.then(|| stored_keys.next()).flatten() else { continue };

        let mut page = values.page(None)?;
        while let Some((last, _)) = page.last() {
            page.iter().try_for_each(|(key, value)| writer.key(key, *value))?;
            page = values.page(Some(last))?;
        }
        keys += values.total();
    }

    writer.finish()?;
    Ok(keys)
}

/// Returns the keys of each per-key sequence, from one scan of the store.
fn read_keys(
    connection: &Connection,
    sequences: &[Saved],
    context: &Context,
) -> anyhow::Result<Vec<KeyValues>> {
    let parents = sequences.iter().map(|saved| &saved.info).filter(|info| info.per_key);
    let mut values = Vec::new();
    let mut keys = Vec::new();
    for parent in parents.clone() {
        values.push(KeyValues::new(parent.definition)?);
        keys.push(target::read_keys(connection, parent)?);
    }
    let scanned = values.iter_mut().zip(&keys).collect();
    connection.wait(KeyValues::add_stored(scanned, &mut Console(context.printer).progress()))?;

    for (parent, values) in parents.zip(&values) {
        if let Some(problem) = values.corrupt() {
            let message = format!("`{}` has a corrupt row, for {problem}", parent.name);
            return Err(Failure::refused(message).hint("see docs/guides/operations.md").into());
        }
        // If the table was truncated during the scan, keys are missing from the backup. The
        // sequence's own row is then gone or replaced too, which this detects.
        super::check_parent(connection, parent)?;
    }
    Ok(values)
}
