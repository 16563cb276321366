//! Formats a recovery plan as text or JSON.
//!
//! A plan covers one sequence. It has what each source of evidence shows to be reserved, the state
//! that the row will get, and any concerns. A concern either is a warning or prevents the recovery.

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::recovery::{Concern, Plan};
use lamport_seq::__private::text::{one_line, visible_name};
use lamport_seq::recovery::{Action, Source};
use serde_json::{Value, json};

use crate::context::Context;
use crate::report::on_the_same_store;
use crate::{definition, key_report};

/// Formats the plan of one sequence: its verdict, the evidence from the `sources` that were read,
/// and any concerns with their remedies.
pub(super) fn text(plan: &Plan, sources: &[Source], is_executed: bool) -> String {
    let name = visible_name(plan.evidence.name.as_str());
    let mut lines = vec![format!("{name}: {}", verdict(plan, is_executed))];
    let mut add = |label: &str, text: String| lines.push(line(label, &text));

    if plan.evidence.is_per_key {
        describe_keys(plan, sources, &mut add);
    } else {
        describe_row(plan, sources, &mut add);
    }

    describe_concerns(plan, |_| true, &mut add);
    lines.join("\n")
}

/// Describes the warnings that are shown, and all concerns that prevent the recovery. `add`
/// receives the label and the text of each line.
pub(super) fn describe_concerns(
    plan: &Plan,
    is_shown: impl Fn(&Concern) -> bool,
    add: &mut impl FnMut(&str, String),
) {
    let mut add_concern = |label: &str, concern: &Concern| {
        add(label, concern.to_string());
        if let Some(remedy) = remedy(plan, concern) {
            add("hint", remedy);
        }
    };
    for warning in plan.warnings.iter().filter(|warning| is_shown(warning)) {
        add_concern("note", warning);
    }
    for blocker in &plan.blockers {
        add_concern("blocker", blocker);
    }
}

pub(super) fn verdict(plan: &Plan, is_executed: bool) -> &'static str {
    let Plan { evidence, action, warnings, .. } = plan;
    let has_unchecked_keys =
        warnings.iter().any(|warning| matches!(warning, Concern::KeysNotChecked));

    match (action, is_executed) {
        (Action::Keep, _) if has_unchecked_keys => "keys not checked",
        (Action::Keep, _) if evidence.contradictions().next().is_some() => "cannot advance",
        (Action::Keep, _) => "no lost writes found",
        (Action::Advance, false) => "would advance",
        (Action::Advance, true) => "advanced",
        (Action::Restore, false) => "would restore",
        (Action::Restore, true) => "restored",
        (Action::Revive, false) => "would revive",
        (Action::Revive, true) => "revived",
        (Action::Drop, false) => "would drop again",
        (Action::Drop, true) => "dropped again",
        (Action::Skip, _) => "skipped",
        _ => action.as_str(),
    }
}

/// Returns the advice for a concern that no option of this command resolves by itself.
fn remedy(plan: &Plan, concern: &Concern) -> Option<String> {
    let name = plan.evidence.name.as_str();
    let is_ascending = plan.evidence.definition?.increment_by() > 0;
    // Widening the bounds with `lseq alter` needs a sequence that is in service, now or after this
    // recovery.
    let can_be_altered = plan.evidence.row.is_some_and(|row| !row.retired)
        || matches!(plan.action, Action::Restore | Action::Revive);
    let may_be_new = plan.evidence.has_no_history();

    match concern {
        // As a warning, this concern only says that the sequence stays in the new store.
        Concern::Moved if plan.blockers.iter().any(|it| matches!(it, Concern::Moved)) => {
            let is_per_key = plan.evidence.is_per_key;
            let last_ids = if is_per_key {
                "FILE lists the last ID that each key has issued"
            } else {
                "N is the last ID that the sequence has issued"
            };
            Some(format!(
                "if the new store is lost, stop its clients, and run {} to review the revival, \
                 where {last_ids}",
                Suggestion::ReviveFromLostStore { name, is_per_key }
            ))
        }
        Concern::NoEvidence if may_be_new => Some(
            "if the sequence is new and its table has never had rows, use `lseq create` instead"
                .to_owned(),
        ),
        Concern::SmallMargin(_) if may_be_new => Some(
            "if the sequence is new and the table's old writers have stopped, pass --complete to \
             continue without a gap"
                .to_owned(),
        ),
        Concern::OutOfBounds(_)
        | Concern::Exhausted
        | Concern::MarginPastEnd
        | Concern::KeysExhausted(_) => Some(if can_be_altered {
            format!("to widen them, run {}", Suggestion::Widen { name, is_ascending })
        } else {
            "to widen them, name the sequence and pass its whole definition".to_owned()
        }),
        Concern::NoKeyEvidence | Concern::UnnamedKeys => Some(
            "for a key list, add --keys FILE to the next command, name only this sequence, and \
             leave out the margin of any other"
                .to_owned(),
        ),
        Concern::NarrowColumn(narrow) if narrow.is_full() && plan.action == Action::Blocked => Some(
            "if only the margin does not fit, name the sequence and choose a smaller --margin; if \
             the column receives no new IDs, pass --yes"
                .to_owned(),
        ),
        Concern::DroppedInList => Some(format!("to drop it, run {}", Suggestion::Drop(name))),
        _ => None,
    }
}

/// Describes an ordinary sequence: its stored value, what each source shows, and the planned value.
/// `add` receives the label and the text of each line.
fn describe_row(plan: &Plan, sources: &[Source], add: &mut impl FnMut(&str, String)) {
    let Plan { evidence, action, target, .. } = plan;
    add("row", evidence.row.map_or("missing".to_owned(), |row| row.timestamp.value.to_string()));

    for observation in &evidence.observations {
        let label = if evidence.is_contradiction(observation) { "conflict" } else { "evidence" };
        add(label, format!("{} from {}", observation.value, observation.source));
    }
    let is_empty =
        |source: &&Source| evidence.observations.iter().all(|seen| seen.source != **source);
    for source in sources.iter().filter(is_empty) {
        add("evidence", format!("none from {source}"));
    }

    if let Some(target) = target
        && *action != Action::Keep
    {
        if evidence.row.map(|row| row.definition()) != Some(target.definition) {
            add("definition", target.definition.to_string());
        }
        let is_drop = |concern: &Concern| matches!(concern, Concern::Dropped | Concern::Moved);
        let next = match target.next_id() {
            _ if plan.warnings.iter().any(is_drop) => "stays dropped".to_owned(),
            Some(id) => format!("next ID {id}"),
            None => "no IDs remain".to_owned(),
        };
        add("new value", format!("{} (margin {}, {next})", target.value, target.margin));
    }
}

/// Describes a per-key sequence: its own (parent) row, the sources of evidence, and the planned
/// changes to its keys. `add` receives the label and the text of each line.
fn describe_keys(plan: &Plan, sources: &[Source], add: &mut impl FnMut(&str, String)) {
    let row = plan.evidence.row;
    let state = match row {
        None => "missing",
        Some(row) if row.retired => "dropped",
        Some(_) if plan.evidence.is_awaiting_recovery() => {
            "stopped because a key is behind its evidence"
        }
        Some(_) => "present",
    };
    add("parent row", state.to_owned());

    for source in sources {
        let mut counts = plan.evidence.key_watermarks.iter();
        match counts.find(|(origin, _)| matches!(source, Source::Watermark(at) if at == origin)) {
            Some((_, 0)) => add("evidence", format!("none from {source}")),
            Some((_, count)) => {
                add("evidence", format!("{} from {source}", key_report::counted(*count, "key")));
            }
            // Keys are counted only for watermark locations.
            None => add("evidence", format!("from {source}")),
        }
    }

    let Some(target) = plan.target else { return };
    if row.map(|row| row.definition()) != Some(target.definition) {
        add("definition", format!("{} per-key", target.definition));
    }

    let Some(keys) = &plan.evidence.keys else { return };
    add("keys", keys.to_string());
    for example in key_report::examples(keys) {
        // Without a label, the line continues the `keys` entry.
        add("", example);
    }
    if keys.outdated() > 0 {
        add("margin", target.margin.to_string());
    }
    for error in &keys.errors {
        add("failed", error.clone());
    }
}

/// Converts the plan of one sequence to the object that `--json` prints.
pub(super) fn object(
    plan: &Plan,
    sources: &[Source],
    is_executed: bool,
    context: &Context,
) -> Value {
    let Plan { evidence, action, target, .. } = plan;
    let observations = evidence.observations.iter().map(|observation| {
        json!({
            "kind": observation.source.kind(),
            "source": observation.source.to_string(),
            "value": observation.value,
            "contradicts": evidence.is_contradiction(observation),
        })
    });

    let object = json!({
        "sequence": evidence.name.as_str(),
        "action": action.as_str(),
        "before": evidence.row.map(|row| row.timestamp.value),
        "after": target.map(|target| target.value),
        "next": target.and_then(|target| target.next_id()),
        "margin": target.map(|target| target.margin),
        "changed": is_executed && action.is_change(),
        "dry_run": !is_executed,
        "definition": evidence.definition,
        "may_be_incomplete": evidence.may_be_incomplete(),
        "sources": names(sources),
        "evidence": observations.collect::<Value>(),
        "blockers": concerns(plan, &plan.blockers, context),
        "warnings": concerns(plan, &plan.warnings, context),
    });
    if !evidence.is_per_key {
        return object;
    }

    let keys = plan.evidence.keys.as_ref().map(|keys| {
        definition::merge([key_report::object(keys), json!({ "unchecked": keys.unchecked })])
    });
    // In a per-key sequence, only the keys have IDs. The sequence's own row and its watermarks hold
    // other values, so blank the fields that would present them as IDs.
    let cleared = json!({ "before": null, "after": null, "next": null, "evidence": [] });
    definition::merge([object, cleared, json!({ "per_key": true, "keys": keys })])
}

/// Returns the text and the JSON for a sequence whose evidence was published.
pub(super) fn published(plan: &Plan, sources: &[Source], context: &Context) -> (String, Value) {
    let name = plan.evidence.name.as_str();
    let is_published = plan.shows_lost_writes();
    let verdict = if !plan.blockers.is_empty() {
        "blocked"
    } else if is_published {
        "lost writes found and published"
    } else {
        "nothing to publish"
    };

    let mut lines = vec![format!("{}: {verdict}", visible_name(name))];
    for source in sources {
        lines.push(line("read", &source.to_string()));
    }
    // Publishing recovers nothing, so show only the warnings about evidence that it may have
    // missed.
    for warning in &plan.warnings {
        if matches!(warning, Concern::Unreadable(_) | Concern::KeysFailed(_)) {
            lines.push(line("note", &warning.to_string()));
        }
    }
    for blocker in &plan.blockers {
        lines.push(line("blocker", &blocker.to_string()));
    }

    let object = json!({
        "sequence": name, "published": is_published, "sources": names(sources),
        "blockers": concerns(plan, &plan.blockers, context),
    });
    (lines.join("\n"), object)
}

pub(super) fn line(label: &str, text: &str) -> String {
    format!("  {label:<12}{}", one_line(text))
}

fn names(sources: &[Source]) -> Value {
    sources.iter().map(ToString::to_string).collect()
}

fn concerns(plan: &Plan, concerns: &[Concern], context: &Context) -> Value {
    let object = |concern: &Concern| {
        let remedy = remedy(plan, concern).map_or_default(|remedy| format!("; {remedy}"));
        let message = on_the_same_store(&format!("{concern}{remedy}"), context);
        json!({ "id": concern.id(), "message": message })
    };
    concerns.iter().map(object).collect()
}
