//! Parses the saved output of `lseq --json list` or `lseq --json status`.

use std::collections::BTreeMap;
use std::str::FromStr;

use anyhow::{Context as _, anyhow, bail, ensure};
use lamport_seq::__private::text::line_at;
use lamport_seq::recovery::SavedSequence;
use lamport_seq::store::{StoreError, StoreErrorKind};
use lamport_seq::{Definition, Headroom, Key, SequenceName};
use serde_json::{Deserializer, Value};

const NIL_NODE: &str = "00000000-0000-0000-0000-000000000000";

/// A name, and either its state or the reason why it was listed as corrupt or behind.
pub(crate) type Entry = (SequenceName, Result<SavedSequence, StoreError>);

/// Parses a series of JSON objects or arrays of objects. Unknown keys are ignored.
pub(crate) fn parse(text: &str) -> anyhow::Result<Vec<Entry>> {
    // Concatenated files keep their byte-order marks.
    let text = text.replace("\n\u{feff}", "\n");
    let mut values = Deserializer::from_str(&text).into_iter();

    let mut entries = Vec::new();
    while let Some(value) = values.next() {
        let objects = match value.map_err(|error| anyhow!("invalid JSON: {error}"))? {
            Value::Array(objects) => objects,
            object => vec![object],
        };
        for object in &objects {
            let locate = |problem| anyhow!("{}: {problem}", line_at(&text, values.byte_offset()));
            entries.extend(entry(object).map_err(locate)?);
        }
    }

    ensure!(!entries.is_empty(), "the list contains no sequences");
    Ok(entries)
}

/// A key that a saved list shows as an ordinary sequence.
pub(crate) struct SavedKey {
    pub(crate) sequence: SequenceName,
    pub(crate) definition: Definition,
    pub(crate) key: Key,
    pub(crate) value: i64,
}

/// Removes and returns the keys in a list from a release without per-key sequences, which shows
/// each key as an ordinary sequence.
///
/// An entry named `sequence:key` is a key if the list also has that per-key sequence (its parent),
/// and their definitions match. Bounds are not compared, because they can be altered.
pub(crate) fn take_keys(entries: &mut Vec<Entry>) -> Vec<SavedKey> {
    let parents: BTreeMap<_, _> = entries
        .iter()
        .filter_map(|(name, state)| Some((name.clone(), *state.as_ref().ok()?)))
        .filter(|(_, saved)| saved.is_per_key && has_parent_value(saved))
        .collect();

    let immutable_parts = |saved: &SavedSequence| {
        let definition = saved.definition;
        (definition.start_value(), definition.increment_by(), definition.is_strict())
    };
    let as_key = |(name, state): &Entry| {
        let (prefix, key) = Key::split(name.as_str())?;
        let (name, parent) = parents.get_key_value(&SequenceName::new(prefix).ok()?)?;
        let saved = state.as_ref().ok()?;
        if immutable_parts(saved) != immutable_parts(parent) {
            return None;
        }
        Some(SavedKey {
            sequence: name.clone(),
            definition: parent.definition,
            key: Key::new(key).ok()?,
            value: saved.value,
        })
    };

    let keys = entries.iter().filter_map(as_key).collect();
    entries.retain(|entry| as_key(entry).is_none());
    keys
}

/// Returns whether an entry has the constant value of a parent row, which only older releases show.
fn has_parent_value(saved: &SavedSequence) -> bool {
    saved.value == if saved.definition.increment_by() > 0 { i64::MAX } else { i64::MIN }
}

/// Parses one object. Returns `None` for a note or warning captured from standard error.
pub(crate) fn entry(object: &Value) -> anyhow::Result<Option<Entry>> {
    if let Some(error) = object["error"].as_str() {
        bail!("the listing failed, so it may be incomplete: {error}");
    }

    let name = match object["sequence"].as_str() {
        Some(name) => SequenceName::new(name)?,
        None if object["note"].is_string() || object["warning"].is_string() => return Ok(None),
        None => bail!("expected an object with a `sequence` name"),
    };
    if !object["key"].is_null() {
        bail!("this is a key of `{name}`; pass keys as CSV with --keys");
    }

    if let Some(problem) = object["corrupt"].as_str() {
        return Ok(Some((name, Err(unusable(problem)))));
    }
    if let Some(evidence) = object["rolled_back"].as_str() {
        // The value would pass for the last ID, although later ones were issued.
        return Ok(Some((name, Err(unusable(&format!("it has lost writes: {evidence}"))))));
    }

    let saved = state(object).map_err(|problem| anyhow!("sequence `{name}`: {problem}"))?;
    Ok(Some((name, Ok(saved))))
}

fn unusable(problem: &str) -> StoreError {
    let message = format!("the sequence is listed as corrupt or behind: {problem}");
    StoreError::new(StoreErrorKind::Corrupt, message)
}

/// Parses the state of one sequence from its JSON object in a saved list.
fn state(object: &Value) -> anyhow::Result<SavedSequence> {
    let integer = |key: &str| {
        object[key].as_i64().with_context(|| format!("`{key}` must be a 64-bit integer"))
    };
    let flag =
        |key: &str| object[key].as_bool().with_context(|| format!("`{key}` must be true or false"));

    let definition = Definition::builder()
        .start_value(integer("start_value")?)
        .increment_by(integer("increment_by")?)
        .min_value(integer("min_value")?)
        .max_value(integer("max_value")?)
        .strict(flag("strict")?)
        .build()?;
    // A row that was adopted from another program has no stored definition, and clients open it
    // with the default one.
    let definition = if flag("defined")? { definition } else { Definition::default() };

    let mut saved = SavedSequence::new(integer("value")?, definition, flag("retired")?);
    saved.created = object["created"].as_str().and_then(|id| id.parse().ok());
    saved.is_stopped = !object["stopped"].is_null() && flag("stopped")?;
    saved.store_tag = optional_uuid(object, "store_tag")?;
    saved.moved_to = optional_uuid(object, "moved_to")?;
    let headroom: Option<_> = serde_json::from_value(object["headroom"].clone())
        .map_err(|_| anyhow!("`headroom` must be a positive 32-bit integer"))?;
    saved.headroom = headroom.map_or(Headroom::Automatic, Headroom::Ids);
    saved.is_per_key = if object["per_key"].is_null() {
        // Older releases do not write `per_key`, so recognize such a sequence by its row: it is
        // strict, has the extreme 64-bit value, and names no writer in `node`. An ordinary sequence
        // could reach that value only through a write.
        definition.is_strict() && has_parent_value(&saved) && object["node"] == NIL_NODE
    } else {
        flag("per_key")?
    };
    Ok(saved)
}

fn optional_uuid<T: FromStr>(object: &Value, key: &str) -> anyhow::Result<Option<T>> {
    if object[key].is_null() {
        return Ok(None);
    }
    let uuid = object[key].as_str().and_then(|text| text.parse().ok());
    uuid.map(Some).with_context(|| format!("`{key}` must be a UUID"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;
    use crate::definition;

    fn object(name: &str, saved: SavedSequence) -> Value {
        let row = json!({
            "sequence": name, "value": saved.value, "defined": true, "retired": saved.is_dropped,
        });
        definition::merge([row, json!(saved.definition)])
    }

    fn line() -> String {
        object("orders", SavedSequence::new(42, Definition::default(), false)).to_string()
    }

    #[test]
    fn invalid_lists_are_rejected() {
        for (text, expected) in [
            (String::new(), "no sequences"),
            (r#"[] {"note":"hello"}"#.to_owned(), "no sequences"),
            ("VALUE REMAINING".to_owned(), "invalid JSON"),
            ("[".repeat(10_000), "invalid JSON"),
            (line() + "\n7\n", "line 2"),
            (line() + r#"{"error":"timed out"}"#, "may be incomplete"),
            (line().replace("42", "4.2e1"), "`value` must be"),
            (line().replace("775807", "776000"), "`max_value` must be"),
            (line().replace('{', r#"{"moved_to":true,"#), "`moved_to` must be"),
            (line().replace('{', r#"{"headroom":0,"#), "`headroom` must be"),
            (line().replace("retired", "other"), "`retired` must be"),
            (line().replace("by\":1", "by\":0"), "must not be 0"),
        ] {
            let error = parse(&text).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    #[test]
    fn truncated_entry_is_rejected() {
        let line = line();
        for end in 1..line.len() {
            assert!(parse(&format!("{line}\n{}", &line[..end])).is_err(), "{end}");
        }
    }

    fn saved() -> impl Strategy<Value = SavedSequence> {
        any::<([i64; 3], [bool; 2])>().prop_filter_map("invalid definition", |input| {
            let ([value, start, step], [strict, is_dropped]) = input;
            let builder = Definition::builder().min_value(i64::MIN).max_value(i64::MAX);
            let definition = builder.start_value(start).increment_by(step).strict(strict).build();
            Some(SavedSequence::new(value, definition.ok()?, is_dropped))
        })
    }

    proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            ..Default::default()
        })]

        #[test]
        fn every_layout_round_trips(
            list in prop::collection::vec(("[a-z\"\\\\{é注]{1,9}", saved()), 1..5),
            separator in prop::sample::select(vec!["", "\n", "\r\n\r\n", "\n\u{feff}"]),
        ) {
            let objects: Vec<_> = list.iter().map(|(name, saved)| object(name, *saved)).collect();
            let lines: Vec<_> = objects.iter().map(Value::to_string).collect();
            let expected: Vec<(SequenceName, _)> =
                list.iter().map(|(name, saved)| (name.parse().unwrap(), *saved)).collect();
            for text in [lines.join(separator), format!("{:#}", json!(objects))] {
                let entries = parse(&text).unwrap().into_iter();
                let parsed: Vec<_> = entries.map(|(name, state)| (name, state.unwrap())).collect();
                prop_assert_eq!(&parsed, &expected);
            }
        }

        #[test]
        fn damage_never_hides_an_entry(at in 0..line().len(), junk in ".{0,3}") {
            let mut damaged = line();
            damaged.replace_range(at..=at, &junk);
            if let Ok(entries) = parse(&(line() + &damaged)) {
                prop_assert_eq!(entries.len(), 2);
            }
        }
    }
}
