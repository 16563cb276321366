//! `lseq status`

mod gaps;
mod sequences;
mod store;

use lamport_seq::__private::recovery::read_evidence;
use lamport_seq::__private::text::visible_name;
use lamport_seq::__private::{Suggestion, admin, widening_hint};
use lamport_seq::{Error, SequenceInfo, SequenceName};
use serde_json::{Value, json};

use crate::connection::Connection;
use crate::context::Context;
use crate::failure::Failure;
use crate::target::Target;
use crate::{definition, headroom, lost_writes};

/// The fullness at which `lseq status` warns of exhaustion.
const WARN_PERCENT: f64 = 90.0;
const UNCONVERTED: &str = "the store has not been converted for this release, which cannot \
    reserve IDs in it";

/// Show the store's protection, or the state of a sequence
///
/// Without a name, shows whether sequences have stopped, the store's protection, and what a crash
/// or a restore would do. Exits with 1 if the store has no protection although a crash can lose
/// reservations, if `lseq init` has yet to convert it, or if this client lacks the required
/// watermark store. A stopped sequence causes only a warning, so use `lseq doctor` for alerts.
///
/// With a name, shows the current value, definition and usage of that sequence.
/// `used` is the share of the sequence's own IDs that is reserved. `full` also counts the values
/// before its start, so it shows how full a migrated column is. Warns at 90% full. The last writer
/// is shown as a tag, which each generator picks at random when it opens.
///
/// Where sequences skip ahead, the restart gap is the number of IDs that a restart of the cluster
/// could skip now. Without a name, the text shows it for the first ten sequences.
///
/// Exits with 1 if a watermark shows that the sequence has lost writes, or if a configured
/// watermark location is missing or cannot be read.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq status         Show stopped sequences and the store's protection
  lseq status orders  Show the last reserved ID and how many remain

With --json, for the store:
  {"store":..,"protection":..,"allow_unsafe_keys":..,"watermark_store":..,"crash":..,"restore":..}.
protection is independent, skip-ahead or off. crash is repaired, synced, skips-ahead or unsafe.
restore is repaired or needs-recovery. watermark_store is null unless the protection requires one.
Stopped sequences add "stopped", with their names. A failed check adds "unchecked", with its cause.
Nodes that do not respond add "unreachable_nodes", with their addresses.
Where sequences skip ahead, "restart_gaps" maps each name to a number of IDs.
A store that `lseq init` has yet to convert adds "needs_conversion":true.

With --json, for a sequence:
  {"sequence":..,"value":..,"node":..,"tag":..,"start_value":..,"increment_by":..,
  "min_value":..,"max_value":..,"strict":..,"defined":..,"retired":..,"remaining":..,
  "used_percent":..,"full_percent":..}.
tag is null until the first reservation; defined is false in an adopted table. A key adds "key".
A per-key sequence adds "per_key":true and shows the state of an unused key.
A sequence that skips ahead adds "restart_gap" and "headroom", which is null for auto.
A sequence or key that has lost writes adds "rolled_back", which describes the evidence."#)]
pub(crate) struct Args {
    /// Sequence name, or NAME:KEY for a key of a per-key sequence [default: show the store]
    name: Option<String>,
    /// Key of a per-key sequence
    #[arg(long, allow_negative_numbers = true, requires = "name")]
    pub(super) key: Option<String>,
    /// Exit with 1 if more than this percentage of the sequence's IDs is used
    #[arg(long, value_name = "PERCENT", value_parser = percent, allow_negative_numbers = true)]
    #[arg(requires = "name")]
    fail_above: Option<f64>,
    /// Exit with 1 if the column is fuller than this percentage; recommended for alerts
    #[arg(long, value_name = "PERCENT", value_parser = percent, allow_negative_numbers = true)]
    #[arg(requires = "name")]
    fail_full_above: Option<f64>,
}

impl Args {
    /// Prints the state of a sequence or key, or that of the store if no name is given. Then fails
    /// if the sequence has lost writes or is fuller than a given threshold.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let Some(name) = &self.name else { return store::run(context) };

        let target = Target::parse(name, self.key.as_deref())?;
        let connection = context.connect()?;
        let target = connection.wait(target.resolve(&connection.catalog()))?;
        let name = target.name.clone();

        let catalog = connection.client().catalog();
        let info = match target.key.clone() {
            Some(key) => connection.wait(admin::inspect_key(&catalog, &name, key))?,
            None => connection.wait(admin::inspect(&catalog, &name))?,
        };
        if info.per_key && self.fail_above.or(self.fail_full_above).is_some() {
            // Only the keys of a per-key sequence use up IDs. A threshold on the sequence itself
            // would never be reached, however full they are.
            return Err(Error::KeyRequired { sequence: name }.into());
        }

        let mut object = definition::merge([target.object(), state(&info)]);
        let mut text = text(&target, &info);
        let can_skip = target.key.is_none() && !info.per_key && !info.retired;
        if can_skip
            && let Some(gap) = gaps::read_one(&connection, &info, context.printer)
            && let Some(ids) = gap.ids
        {
            object["headroom"] = json!(gap.headroom.ids());
            object["restart_gap"] = json!(ids);
            let headroom = headroom::text(gap.headroom);
            text = format!("{text}\nheadroom     {headroom}\nrestart gap  {}", gaps::describe(ids));
        }
        if info.retired && !context.printer.is_json() {
            text = format!("{text}\nstate        {}", retired_state(&connection, &name));
        }
        let shown = context.printer.answer(text, &object);

        lost_writes::check(&connection, &info)?;
        lost_writes::check_locations(&connection)?;

        self.check_fullness(context, &target, &info)?;

        // Checked last, so that a closed pipe cannot mask an exceeded threshold.
        shown?;
        Ok(())
    }

    /// Fails if the sequence is beyond a threshold, and warns if it is nearly full.
    fn check_fullness(
        &self,
        context: &Context,
        target: &Target,
        info: &SequenceInfo,
    ) -> Result<(), Failure> {
        let message = format!(
            "sequence `{target}` is {} full and has used {} of its IDs; {} remain",
            fullness(info),
            usage(info),
            info.remaining()
        );

        if self.fail_above.is_some_and(|limit| info.used_percent() > limit)
            || self.fail_full_above.is_some_and(|limit| info.full_percent() > limit)
        {
            let hint = widening_hint(&target.name, &info.definition, target.key.is_some());
            return Err(Failure::refused(message).hint(hint));
        }
        if info.full_percent() >= WARN_PERCENT {
            context.printer.warning(&message);
        }
        Ok(())
    }
}

/// Warns if any sequence of the store has stopped.
pub(super) fn warn_of_stops(context: &Context, connection: &Connection) {
    sequences::Sequences::read(connection).warn(context, connection);
}

fn convert_hint() -> String {
    format!(
        "run {}, after which clients of release 0.2.0 or earlier can no longer reserve; see \
         docs/guides/upgrading.md. If the store was restored from an old snapshot, first follow \
         docs/guides/recovery.md",
        Suggestion::Init
    )
}

/// Says why a sequence is out of service. A move drops the row too, so that is the answer if the
/// evidence of a move cannot be read.
fn retired_state(connection: &Connection, name: &SequenceName) -> &'static str {
    match connection.wait(read_evidence(&connection.client().catalog(), name)) {
        // This store may be either the source or the target of that move.
        Ok(evidence) if evidence.is_moving() => "in an unfinished move",
        Ok(evidence) if evidence.moved_to().is_some() => "moved to another store",
        _ => "dropped",
    }
}

fn percent(text: &str) -> Result<f64, String> {
    let percent = text.strip_suffix('%').unwrap_or(text).trim().parse::<f64>();
    match percent {
        Ok(percent) if (0.0..=100.0).contains(&percent) => Ok(percent),
        _ => Err("expected a percentage from 0 to 100".to_owned()),
    }
}

fn text(target: &Target, info: &SequenceInfo) -> String {
    let writer = match info.timestamp.tag() {
        Some(tag) => tag,
        None if info.timestamp.node.is_nil() => "none".to_owned(),
        None => info.timestamp.node.to_string(),
    };

    let SequenceInfo { timestamp, definition, .. } = info;
    let name = visible_name(target.name.as_str());
    let key = target.key.as_ref().map_or_default(|key| format!("\nkey          {key}"));
    let origin = if info.defined { "" } else { " (not stored: an adopted table)" };
    if info.per_key {
        return format!("sequence     {name}\ndefinition   {definition} per-key");
    }

    let value = timestamp.value;
    let remaining = info.remaining();
    let used = usage(info);
    let full = fullness(info);
    format!(
        "sequence     {name}{key}\nvalue        {value}\nlast writer  {writer}\n\
         definition   {definition}{origin}\nremaining    {remaining}\nused         {used}\n\
         full         {full}"
    )
}

/// Formats the usage. Never rounds to 0% or 100%.
pub(super) fn usage(info: &SequenceInfo) -> String {
    let unused = info.remaining() == info.definition.capacity();
    percent_text(info.used_percent(), unused, info.remaining() == 0)
}

/// Formats the column fullness. Never rounds to 0% or 100%.
pub(super) fn fullness(info: &SequenceInfo) -> String {
    percent_text(info.full_percent(), info.full_percent() <= 0.0, info.remaining() == 0)
}

fn percent_text(used: f64, unused: bool, used_up: bool) -> String {
    match (used * 100.0).floor() / 100.0 {
        _ if unused => "0 %".to_owned(),
        _ if used_up => "100 %".to_owned(),
        percent if percent < 0.01 => "< 0.01 %".to_owned(),
        percent if percent > 99.99 => "> 99.99 %".to_owned(),
        percent => format!("{percent:.2} %"),
    }
}

/// Converts a sequence's status to JSON.
pub(super) fn object(info: &SequenceInfo) -> Value {
    definition::merge([json!({ "sequence": info.name.as_str() }), state(info)])
}

fn state(info: &SequenceInfo) -> Value {
    let row = json!({
        "value": info.timestamp.value,
        "node": info.timestamp.node.to_string(),
        "tag": info.timestamp.tag(),
    });
    let rest = json!({
        "defined": info.defined,
        "retired": info.retired,
        "remaining": info.remaining(),
        "used_percent": info.used_percent(),
        "full_percent": info.full_percent(),
    });
    definition::merge([
        row,
        json!(info.definition),
        rest,
        definition::kind(info.per_key),
        lost_writes::object(info),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usage_never_rounds_to_0_or_100() {
        assert_eq!(percent_text(0.0, true, false), "0 %");
        assert_eq!(percent_text(0.0, false, false), "< 0.01 %");
        assert_eq!(percent_text(1e-12, false, false), "< 0.01 %");
        assert_eq!(percent_text(12.345, false, false), "12.34 %");
        assert_eq!(percent_text(99.999, false, false), "99.99 %");
        assert_eq!(percent_text(100.0, false, false), "> 99.99 %");
        assert_eq!(percent_text(100.0, false, true), "100 %");
    }

    #[test]
    fn percent_sign_is_optional() {
        assert_eq!(percent("90"), Ok(90.0));
        assert_eq!(percent("99.5%"), Ok(99.5));
        for text in ["", "-1", "101", "NaN", "inf", "ninety"] {
            assert!(percent(text).is_err(), "{text}");
        }
    }
}
