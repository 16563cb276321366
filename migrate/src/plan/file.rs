//! Parses and renders the plan's TOML format.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use lamport_seq::__private::text::{line_at, one_line, visible};
use lamport_seq::{Definition, SequenceName};
use serde_json::json;

use super::{
    Acceptance, Details, Plan, Planned, Review, Rows, Scope, Seeded, ShardPosition, Sharding,
};
use crate::error::ParseError;
use crate::source::{CounterTable, Identity, Opaque};
use crate::supply::{ColumnPath, CounterPath, Fence, Supply};

/// The format version of new plans. Version 1 is still readable.
pub(super) const VERSION: u32 = 2;

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    version: u32,
    source: Identity,
    #[serde(default)]
    shards: Vec<Identity>,
    sharding: Option<Sharding>,
    rows: Option<Rows>,
    #[serde(default)]
    scope: ScopeTable,
    /// The entries of a version 1 plan.
    #[serde(default)]
    sequence: Vec<Entry>,
    /// The entries of a version 2 plan, by sequence name.
    #[serde(default)]
    sequences: BTreeMap<String, Entry>,
    seeded: Option<Seeded>,
    #[serde(default)]
    accepted: BTreeMap<String, Acceptance>,
}

#[derive(Default, serde::Deserialize)]
#[serde(deny_unknown_fields, default)]
struct ScopeTable {
    schemas: Vec<String>,
    tables: Vec<String>,
    ignored: Vec<String>,
    independent: Vec<String>,
}

#[derive(serde::Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    /// Present only in version 1.
    name: Option<String>,
    start_value: i64,
    increment_by: Option<i64>,
    min_value: Option<i64>,
    max_value: Option<i64>,
    furthest: i64,
    counter: Option<CounterPath>,
    #[serde(default)]
    columns: Vec<ColumnPath>,
    #[serde(default)]
    fence: Fence,
    accepted: Option<String>,
    counter_table: Option<CounterTable>,
    last_seed_row: Option<i64>,
    #[serde(default)]
    clock: bool,
    #[serde(default)]
    strict: bool,
    #[serde(default)]
    shards: Vec<ShardPosition>,
}

/// Parses a plan of any supported version. [`Plan::parse`] checks that its entries are consistent.
pub(super) fn parse(text: &str) -> Result<Plan, ParseError> {
    let file: File = toml::from_str(text).map_err(|error| {
        let at = error.span().map_or(0, |span| span.start);
        format!("{}: {}", line_at(text, at), one_line(error.message()))
    })?;
    let File { version, source, shards, sharding, rows, seeded, accepted, .. } = file;
    if !(1..=VERSION).contains(&version) {
        return Err(ParseError(format!(
            "unsupported plan version {version}; expected 1 to {VERSION}"
        )));
    }

    // Version 1 lists its entries as `[[sequence]]` tables, each with a `name`. Version 2 has one
    // `[sequences]` table, whose keys are the names.
    let mut entries = Vec::new();
    for mut entry in file.sequence {
        let name = entry.name.take().ok_or("a [[sequence]] has no `name`")?;
        entries.push(parse_entry(name, entry)?);
    }
    for (name, entry) in file.sequences {
        if let Some(other) = &entry.name {
            return Err(ParseError(format!(
                "sequence `{name}` has a second name, `{other}`: remove `name`"
            )));
        }
        entries.push(parse_entry(name, entry)?);
    }

    if let Some((label, _)) = accepted.iter().find(|(_, entry)| entry.reason.trim().is_empty()) {
        return Err(ParseError(format!(
            "[accepted]: the `reason` for {label} is empty: state why it is safe"
        )));
    }

    let mut plan = Plan { shards, sharding, rows, seeded, accepted, ..Plan::new(source) };
    let ScopeTable { schemas, tables, ignored, independent } = file.scope;
    plan.scope = Scope { schemas, tables, ignored };
    plan.independent = independent;

    for (planned, details) in entries {
        plan.details.insert(planned.name.clone(), details);
        plan.sequences.push(planned);
    }
    Ok(plan)
}

/// Validates one entry of the file, and splits it into its public part and its private details.
fn parse_entry(name: String, entry: Entry) -> Result<(Planned, Details), ParseError> {
    let name = SequenceName::new(name).map_err(|error| error.to_string())?;

    let increment_by = entry.increment_by.unwrap_or(1);
    let mut definition = Definition::builder()
        .start_value(entry.start_value)
        .increment_by(increment_by)
        .strict(entry.strict)
        // The start follows the source's IDs. Only the columns that the operator has listed may
        // delay a migration with a scan.
        .ignore_table(true);
    if let Some(id) = entry.min_value {
        definition = definition.min_value(id);
    }
    if let Some(id) = entry.max_value {
        definition = definition.max_value(id);
    }
    let definition = definition.build().map_err(|error| format!("sequence `{name}`: {error}"))?;

    let supply = Supply { counter: entry.counter, columns: entry.columns };
    let Entry { furthest, fence, accepted, counter_table, clock, shards, .. } = entry;
    if accepted.as_ref().is_some_and(|text| text.trim().is_empty()) {
        return Err(ParseError(format!(
            "sequence `{name}`: `accepted` is empty: state a reason or remove the key"
        )));
    }

    let details =
        Details { shards, counter_table, is_clock: clock, last_seed_row: entry.last_seed_row };
    Ok((Planned { name, definition, furthest, supply, fence, accepted }, details))
}

/// Renders a new plan, with the items that need review first.
pub(crate) fn render(plan: &Plan, review: &Review) -> String {
    let mut text = String::new();
    for line in review.summary(plan) {
        comment(&mut text, &line);
    }

    text += &source_keys(plan);
    text += &scope_table(plan);

    let left_out = review.left_out();
    if !left_out.is_empty() {
        text.push('\n');
    }
    for line in &left_out {
        comment(&mut text, line);
    }

    text.push_str("\n[sequences]\n");
    text += &sequences(plan, &review.remarks);

    if !review.routines.is_empty() {
        text.push('\n');
        comment(&mut text, "Review each routine below, then put its line under [accepted].");
    }
    for line in &review.routines {
        comment(&mut text, line);
    }
    text
}

/// Renders the top-level keys: the format version, the databases and what happens to their rows.
fn source_keys(plan: &Plan) -> String {
    let identity = |Identity { kind, identity }: &Identity| {
        format!("{{ kind = {}, identity = {} }}", value(kind), value(identity))
    };

    let mut text = String::new();
    // Writing to a string does not fail.
    let _ = writeln!(text, "\nversion = {VERSION}\nsource = {}", identity(&plan.source));
    if !plan.shards.is_empty() {
        let shards: Vec<_> = plan.shards.iter().map(identity).collect();
        let _ = writeln!(text, "shards = [\n    {},\n]", shards.join(",\n    "));
    }

    text += match plan.sharding {
        Some(Sharding::Interleaved) => "sharding = \"interleaved\"\n",
        Some(Sharding::Ranges) => "sharding = \"ranges\"\n",
        None => "",
    };
    text += match plan.rows {
        Some(Rows::Stay) => "rows = \"stay\"\n",
        Some(Rows::Move) => "rows = \"move\"\n",
        None => "",
    };
    text
}

fn scope_table(plan: &Plan) -> String {
    let Scope { schemas, tables, ignored } = &plan.scope;
    let [schemas, tables, ignored] = [schemas, tables, ignored].map(value);

    let mut text = String::new();
    let _ =
        writeln!(text, "\n[scope]\nschemas = {schemas}\ntables = {tables}\nignored = {ignored}");
    if !plan.independent.is_empty() {
        let _ = writeln!(text, "independent = {}", value(&plan.independent));
    }
    text
}

/// Renders the entries that have review notes, each below its notes, followed by the rest.
pub(super) fn sequences(plan: &Plan, remarks: &[Vec<String>]) -> String {
    let mut text = String::new();
    let mut rest = String::new();
    for (planned, remarks) in plan.sequences.iter().zip(remarks) {
        if remarks.is_empty() {
            rest += &line(planned, plan.details(planned));
            continue;
        }
        for remark in remarks {
            comment(&mut text, remark);
        }
        text += &line(planned, plan.details(planned));
    }

    if !text.is_empty() && !rest.is_empty() {
        text.push('\n');
    }
    text + &rest
}

/// Renders the line of `[accepted]` for an opaque routine, with the reason left to fill in.
pub(crate) fn acceptance(Opaque { label, digest, .. }: &Opaque) -> String {
    format!("{} = {{ digest = \"{digest}\", reason = \"\" }}", value(label))
}

fn comment(text: &mut String, line: &str) {
    let _ = writeln!(text, "# {}", visible(&one_line(line)));
}

/// Renders an entry on one line, omitting default values.
fn line(planned: &Planned, details: &Details) -> String {
    let Planned { name, definition, furthest, supply, fence, accepted } = planned;
    let start = definition.start_value();
    let increment = definition.increment_by();

    let mut members = vec![format!("start_value = {start}"), format!("furthest = {furthest}")];
    if increment != 1 {
        members.push(format!("increment_by = {increment}"));
    }

    // A bound is written only if it differs from the one that parsing would choose without it.
    let default = Definition::builder().start_value(start).increment_by(increment).build().ok();
    if default.map(|default| default.min_value()) != Some(definition.min_value()) {
        members.push(format!("min_value = {}", definition.min_value()));
    }
    if default.map(|default| default.max_value()) != Some(definition.max_value()) {
        members.push(format!("max_value = {}", definition.max_value()));
    }

    if let Some(counter) = &supply.counter {
        members.push(format!("counter = {}", value(counter)));
    }
    if let Some(table) = &details.counter_table {
        let column = value(&table.column);
        let pool = table.pool();
        let rows = table.rows;
        members.push(format!(
            "counter_table = {{ column = {column}, pool_size = {pool}, rows = {rows} }}"
        ));
    }
    members.extend(details.last_seed_row.map(|id| format!("last_seed_row = {id}")));

    if definition.is_strict() {
        members.push("strict = true".to_owned());
    }
    if details.is_clock {
        members.push("clock = true".to_owned());
    }

    if !details.shards.is_empty() {
        let items: Vec<_> = details.shards.iter().map(shard_item).collect();
        members.push(format!("shards = [{}]", items.join(", ")));
    }

    members.push(format!("columns = {}", value(&supply.columns)));
    if *fence == Fence::Table {
        members.push("fence = \"table\"".to_owned());
    }
    if let Some(accepted) = accepted {
        members.push(format!("accepted = {}", value(accepted)));
    }

    format!("{} = {{ {} }}\n", key(name.as_str()), members.join(", "))
}

fn shard_item(ShardPosition { furthest, keeps_range }: &ShardPosition) -> String {
    let keeps_range = if *keeps_range { ", keeps_range = true" } else { "" };
    format!("{{ furthest = {furthest}{keeps_range} }}")
}

/// Formats a TOML key, quoting it if necessary.
pub(super) fn key(name: &str) -> String {
    let is_bare = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == '-';
    if !name.is_empty() && name.chars().all(is_bare) { name.to_owned() } else { value(name) }
}

/// Formats a string or an array as TOML.
pub(super) fn value(value: impl serde::Serialize) -> String {
    to_toml(&json!(value))
}

fn to_toml(value: &serde_json::Value) -> String {
    if let Some(items) = value.as_array() {
        let items: Vec<_> = items.iter().map(to_toml).collect();
        return format!("[{}]", items.join(", "));
    }
    // A TOML string is written as in JSON, except that DEL must be escaped.
    value.to_string().replace('\u{7f}', "\\u007F")
}

#[cfg(test)]
mod tests {
    use super::value;

    #[test]
    fn names_that_look_like_separators_are_unchanged() {
        assert_eq!(value([["a],[b", ","], ["c", "d"]]), r#"[["a],[b", ","], ["c", "d"]]"#);
    }
}
