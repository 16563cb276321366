//! The file that `lseq backup` writes and `lseq recover --from` reads, as a stream.
//!
//! It has one JSON object on each line: a header, each sequence followed by its keys, and a last
//! line that counts the others. `--from` also reads the saved output of `lseq --json list`.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use lamport_seq::__private::recovery::KeyValues;
use lamport_seq::__private::text;
use lamport_seq::{Key, SequenceName};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::key_list::{CHUNK_BYTES, Chunk, Chunks, open_within};
use crate::printer::Printer;
use crate::progress::Progress;
use crate::saved_list::{self, Entry, SavedKey};

const FORMAT: u64 = 1;
/// Enough for about 200,000 sequences.
const MAX_LIST_SIZE: u64 = 64 << 20;

/// Writes the lines of a backup.
pub(crate) struct Writer<W> {
    output: W,
    lines: u64,
}

impl<W: Write> Writer<W> {
    pub(crate) fn new(output: W, store: &str) -> io::Result<Self> {
        let mut writer = Self { output, lines: 0 };
        writer.line(&json!({ "backup": FORMAT, "store": store }))?;
        Ok(writer)
    }

    /// Writes a sequence, as `lseq --json list` prints it and with its identity.
    pub(crate) fn line(&mut self, object: &Value) -> io::Result<()> {
        self.lines += 1;
        writeln!(self.output, "{object}")
    }

    /// Writes a key of the preceding sequence.
    pub(crate) fn key(&mut self, key: &Key, value: i64) -> io::Result<()> {
        self.line(&json!({ "key": key.as_str(), "value": value }))
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.line(&json!({ "end": self.lines }))?;
        self.output.flush()
    }
}

/// The contents of a backup or a saved list.
#[derive(Default)]
pub(crate) struct Backup {
    pub(crate) entries: Vec<Entry>,
    /// The keys of each per-key sequence whose keys were saved.
    pub(crate) keys: Vec<(SequenceName, KeyValues)>,
}

/// Reads a backup or a saved list.
pub(crate) fn open(path: &Path, timeout: Duration, printer: Printer) -> Result<Backup, Failure> {
    let mut progress = Progress::new(printer, "reading {msg}: {human_pos} lines");
    let file = open_within(path, timeout).map_err(unreadable);
    let on_progress = |lines| progress.update(lines, u64::MAX, path.display().to_string());

    file.and_then(|file| read(file, on_progress)).map_err(|problem| {
        Failure::usage(format!("{}: {problem}", path.display())).hint(
            "nothing was changed; pass an unmodified backup, or the JSON output of the `list` command",
        )
    })
}

pub(crate) fn read(mut input: impl Read, on_progress: impl FnMut(u64)) -> anyhow::Result<Backup> {
    let mut start = Vec::new();
    input.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut start).map_err(unreadable)?;
    let input = start.as_slice().chain(input);

    if has_header(&start) { read_backup(input, on_progress) } else { read_list(input) }
}

/// Returns whether the first JSON value of a file is the header of a backup.
fn has_header(start: &[u8]) -> bool {
    let Ok(Some(Chunk { text, .. })) = Chunks::new(start).read() else { return false };
    let first = serde_json::Deserializer::from_str(&text).into_iter::<Value>().next();
    matches!(first, Some(Ok(object)) if object.get("backup").is_some())
}

fn read_list(input: impl Read) -> anyhow::Result<Backup> {
    let mut bytes = Vec::new();
    input.take(MAX_LIST_SIZE + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    if bytes.len() as u64 > MAX_LIST_SIZE {
        return Err(unreadable(format_args!("it is larger than {} MiB", MAX_LIST_SIZE >> 20)));
    }

    let mut entries = saved_list::parse(&text::saved(&bytes).map_err(unreadable)?)?;
    let mut keys = BTreeMap::new();
    for SavedKey { sequence, definition, key, value } in saved_list::take_keys(&mut entries) {
        let values = keys.entry(sequence).or_insert_with(|| KeyValues::new(definition));
        values.as_mut().map_err(|error| error.clone())?.add(&key, value)?;
    }

    let keys = keys.into_iter().flat_map(|(name, values)| values.map(|values| (name, values)));
    Ok(Backup { entries, keys: keys.collect() })
}

fn read_backup(input: impl Read, mut on_progress: impl FnMut(u64)) -> anyhow::Result<Backup> {
    let mut chunks = Chunks::new(input);
    let mut parser = Parser::default();
    while let Some(Chunk { text, first_line }) = chunks.read()? {
        for (number, line) in (first_line..).zip(text.lines()) {
            parser.line(line).map_err(|problem| anyhow!("line {number}: {problem}"))?;
        }
        on_progress(parser.lines);
    }

    ensure!(parser.has_ended, "the backup is cut short");
    Ok(parser.backup)
}

#[derive(Default)]
struct Parser {
    backup: Backup,
    lines: u64,
    has_ended: bool,
}

impl Parser {
    fn line(&mut self, line: &str) -> anyhow::Result<()> {
        if line.trim().is_empty() {
            return Ok(());
        }
        ensure!(!self.has_ended, "there is text after the end of the backup");

        let object: Value =
            serde_json::from_str(line).map_err(|error| anyhow!("invalid JSON: {error}"))?;
        if self.lines == 0 {
            let format = &object["backup"];
            ensure!(*format == FORMAT, "this release cannot read format {format}");
        } else if !object["end"].is_null() {
            let is_intact = object["end"] == self.lines;
            ensure!(is_intact, "lines have been added to the backup or removed from it");
            self.has_ended = true;
        } else if let Some(key) = object["key"].as_str() {
            self.add_key(key, &object["value"])?;
        } else {
            self.add_sequence(&object)?;
        }

        self.lines += 1;
        Ok(())
    }

    fn add_key(&mut self, key: &str, value: &Value) -> anyhow::Result<()> {
        let key = Key::new(key)?;
        let value = value.as_i64().context("`value` must be a 64-bit integer")?;

        let latest_sequence = self.backup.entries.last().map(|(name, _)| name);
        match self.backup.keys.last_mut() {
            Some((owner, values)) if Some(&*owner) == latest_sequence => {
                Ok(values.add(&key, value)?)
            }
            _ => Err(anyhow!("a key must follow its per-key sequence")),
        }
    }

    fn add_sequence(&mut self, object: &Value) -> anyhow::Result<()> {
        let (name, saved) = saved_list::entry(object)?.context("expected a sequence or a key")?;

        if let Ok(saved) = &saved
            && saved.is_per_key
        {
            self.backup.keys.push((name.clone(), KeyValues::new(saved.definition)?));
        }
        self.backup.entries.push((name, saved));
        Ok(())
    }
}

fn unreadable(error: impl std::fmt::Display) -> anyhow::Error {
    anyhow!("cannot read the list: {error}")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn backup(keys: &[(String, i64)]) -> String {
        let mut bytes = Vec::new();
        let mut writer = Writer::new(&mut bytes, "sqlite:ids.db").unwrap();
        let parent = json!({
            "sequence": "tickets", "value": 0, "defined": true, "retired": false, "per_key": true,
            "start_value": 1, "increment_by": 1, "min_value": 1, "max_value": i64::MAX, "strict": true,
        });
        writer.line(&parent).unwrap();
        for (key, value) in keys {
            writer.key(&Key::new(key.as_str()).unwrap(), *value).unwrap();
        }
        writer.finish().unwrap();
        String::from_utf8(bytes).unwrap()
    }

    fn count_keys(bytes: &[u8]) -> Result<u64, String> {
        let backup = read(bytes, |_| ()).map_err(|error| error.to_string())?;
        Ok(backup.keys.iter().map(|(_, keys)| keys.total()).sum())
    }

    fn keys() -> impl Strategy<Value = Vec<(String, i64)>> {
        prop::collection::btree_map("[a-z\"\\\\{é注]{1,9}", 1..i64::MAX, 0..20)
            .prop_map(Vec::from_iter)
    }

    #[test]
    fn later_format_is_refused() {
        let text = backup(&[]).replace(r#""backup":1"#, r#""backup":2"#);
        assert_eq!(
            count_keys(text.as_bytes()).unwrap_err(),
            "line 1: this release cannot read format 2"
        );
    }

    proptest! {
        #![proptest_config(proptest::test_runner::Config {
            rng_seed: proptest::test_runner::RngSeed::Fixed(1),
            cases: 64,
            ..Default::default()
        })]

        #[test]
        fn every_encoding_round_trips(keys in keys()) {
            let text = backup(&keys);
            let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
            let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
            for bytes in [text.into_bytes(), windows.into_bytes(), utf16] {
                prop_assert_eq!(count_keys(&bytes), Ok(keys.len() as u64));
            }
        }

        #[test]
        fn truncation_and_lost_lines_are_detected(keys in keys(), at in any::<prop::sample::Index>()) {
            let text = backup(&keys);
            prop_assert!(count_keys(&text.as_bytes()[..at.index(text.len() - 1)]).is_err());
            let mut lines: Vec<_> = text.lines().collect();
            lines.remove(at.index(lines.len()));
            prop_assert!(count_keys(lines.join("\n").as_bytes()).is_err());
        }
    }
}
